package catalog

import (
	"cmp"
	"strings"
)

// DatabaseCheck logs in to the check's own service, and asks for its state. It exists only in config files. So no
// command, row or saved registration has one, and it needs no level.
type DatabaseCheck struct {
	User         string `key:"user" json:",omitempty"`          // empty: Redis' default user
	PasswordFile string `key:"password_file" json:",omitempty"` // read for each probe; empty: no password
	Database     string `key:"database" json:",omitempty"`      // PostgreSQL only; empty: postgres
	Role         string `key:"role" json:",omitempty"`          // one of the roles below; empty: any
	TLS          bool   `key:"tls" json:",omitempty"`           // require TLS, with the check's tls_ keys

	// Address is the service's host:port. [CheckDefinition.At] sets it.
	Address string `key:"-" json:",omitempty"`
}

// The roles of a database server.
const (
	RolePrimary = "primary"
	RoleReplica = "replica"
	// RoleReplicating is a replica that receives changes and applies them. Only the check of a tag can ask for it.
	RoleReplicating = "replicating"
)

// IsDatabase reports whether checks of this kind log in to a database.
func (k Kind) IsDatabase() bool { return k == KindPostgres || k == KindMySQL || k == KindRedis }

// Database returns the settings of a database check, or nil for other kinds.
func (d *CheckDefinition) Database() *DatabaseCheck { return cmp.Or(d.Postgres, d.MySQL, d.Redis) }

// AsksForRole reports whether this is a database check with the given role.
func (d *CheckDefinition) AsksForRole(role string) bool {
	settings := d.Database()
	return settings != nil && settings.Role == role
}

func (d *CheckDefinition) databaseFields() []**DatabaseCheck {
	return []**DatabaseCheck{&d.Postgres, &d.MySQL, &d.Redis}
}

func (d CheckDefinition) withDatabaseAt(address string) CheckDefinition {
	return d.withDatabase(func(settings *DatabaseCheck) { settings.Address = address })
}

// withDefaultRole returns a database check that asks for a role, unless it already asks for one.
func (d CheckDefinition) withDefaultRole(role string) CheckDefinition {
	return d.withDatabase(func(settings *DatabaseCheck) { settings.Role = cmp.Or(settings.Role, role) })
}

// withDatabase returns the check with an edited copy of its database settings. Other kinds of checks stay as they are.
func (d CheckDefinition) withDatabase(edit func(*DatabaseCheck)) CheckDefinition {
	for _, field := range d.databaseFields() {
		if *field == nil {
			continue
		}

		settings := **field
		edit(&settings)
		*field = &settings
	}
	return d
}

func databaseSpec(kind Kind, set func(*CheckDefinition) bool) kindSpec {
	validate := func(d *CheckDefinition, p *Problems) { d.validateDatabase(p, kind) }
	return kindSpec{kind: kind, keys: []string{string(kind)}, set: set, validate: validate, connects: true}
}

func (d *CheckDefinition) validateDatabase(p *Problems, kind Kind) {
	db := d.Database()
	key := string(kind)

	if db.User == "" && kind != KindRedis {
		p.add(key+".user", `is missing; name the check's account, such as "muster"`)
	}
	if strings.ContainsRune(db.User+db.Database, 0) { // it would end the name in the protocol
		p.add(key, "has a name with a NUL character")
	}
	if db.Database != "" && kind != KindPostgres {
		p.add(key+".database", "has no effect on a %s check; remove it", kind)
	}

	switch db.Role {
	case "", RolePrimary, RoleReplica:
	case RoleReplicating:
		if !IsTagCheck(d.ID) { // an unhealthy replica could not succeed the primary
			p.add(key+".role", `"replicating" works only in a tag rule; move it to the rule for the readers' tag, or write "replica"`)
		}
	default:
		p.add(key+".role", "%q is not one of primary, replica, replicating", db.Role)
	}

	if d.hasTLSKey() && !db.TLS {
		p.add(key, `uses no TLS, whatever the check's tls_ keys say; add "tls": true`)
	}
	if d.Hold {
		p.add("hold", "cannot be used in a %s check, because an idle connection harms a database; remove it", kind)
	}
}
