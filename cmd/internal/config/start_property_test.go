package config

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"muster/catalog"
	"muster/cmd/internal/hostaddr/hosttest"
	"muster/contrib/testkit/testsize"
)

// operator edits an agent's files, makes mistakes, and knows what was meant.
type operator struct {
	*machine
	*rand.Rand

	meant    texts          // the files without the mistakes
	mistakes map[string]bad // by file
	services map[string]int // how many checks each should have, by name
	had      map[string]int // the same at the agent's last run
	ports    map[string]int // the port that each should have
	deleted  []string
	rack     string   // a setting that changes
	ranWith  []string // -hcl at the agent's last run
	serial   int
	log      []string
}

// bad is a mistake in one file.
type bad struct {
	text string
	// serviceOnly is set if the rule must take the file for a service file.
	serviceOnly bool
}

const aclSettings = `"acl": {"enabled": true, "default_policy": "deny"}`

func pick[T any](o *operator, from []T) T { return from[o.IntN(len(from))] }

func (o *operator) unique(prefix string) string {
	o.serial++
	return fmt.Sprint(prefix, o.serial, "x")
}

// filesOf lists the files that mention a service.
func (o *operator) filesOf(service string) []string {
	return slices.DeleteFunc(sortedKeys(o.meant), func(file string) bool { return !strings.Contains(o.meant[file], `"`+service+`"`) })
}

// define writes a service with its checks inside, in a file of their own, or beside a setting.
func (o *operator) define(name string) {
	inside := ""
	o.services[name] = 1
	switch o.IntN(4) {
	case 0:
		inside = `, "check": {"ttl": "1m"}`
	case 1:
		inside = `, "checks": [{"ttl": "1m"}, {"ttl": "2m"}]`
		o.services[name] = 2
	case 2:
		o.meant[o.unique("check")+".json"] = fmt.Sprintf(`{"check": {"name": "of-%s", "ttl": "1m", "service_id": %[1]q}}`, name)
	case 3:
		o.meant[o.unique("mixed")+".json"] = fmt.Sprintf(`{"ui": true, "check": {"name": "of-%s", "ttl": "1m", "service_id": %[1]q}}`, name)
	}
	file := o.unique("service") + ".json"
	o.ports[name] = o.serial
	o.meant[file] = fmt.Sprintf(`{"service": {"name": %q, "port": %d%s}}`, name, o.serial, inside)
}

func (o *operator) remove(name string) {
	for _, file := range o.filesOf(name) {
		delete(o.meant, file)
		delete(o.mistakes, file)
	}
	delete(o.services, name)
}

// moveACLs moves the ACLs from their file to -hcl, or back.
func (o *operator) moveACLs() {
	if len(o.Texts) > 0 {
		o.meant[o.unique("acl")+".json"] = o.Texts[0]
		o.Texts = nil
		return
	}

	file := o.filesOf("acl")[0]
	o.Texts = []string{o.meant[file]}
	delete(o.meant, file)
	delete(o.mistakes, file)
}

// edit makes one ordinary change.
func (o *operator) edit() {
	names := sortedKeys(o.services)
	switch n := o.IntN(8); {
	case n == 0 || len(names) == 0:
		o.define(o.unique("web"))
	case n == 1:
		name := pick(o, names)
		o.remove(name)
		o.deleted = append(o.deleted, name)
	case n == 2: // the service and its checks move to other files
		name := pick(o, names)
		o.remove(name)
		o.define(name)
	case n == 3: // a file gets another name
		file := pick(o, sortedKeys(o.meant))
		if file == "site.json" || file == EnrolmentFile {
			return
		}
		renamed := o.unique("renamed") + ".json"
		o.meant[renamed] = o.meant[file]
		delete(o.meant, file)
		delete(o.mistakes, file)
	case n == 4:
		o.rack = o.unique("rack")
		o.meant["site.json"] = fmt.Sprintf(`{"node_meta": {"rack": %q}}`, o.rack)
	case n == 5:
		o.moveACLs()
	case n == 6: // a tool deletes the files that it has not written
		delete(o.meant, EnrolmentFile)
		delete(o.mistakes, EnrolmentFile)
	default:
		clear(o.mistakes)
	}
}

// err makes one ordinary mistake. accepted says whether the agent has run with a file.
func (o *operator) err(accepted func(file string) bool) {
	file := pick(o, sortedKeys(o.meant))
	text := o.meant[file]
	isService := strings.HasPrefix(text, `{"service"`)
	onlyDefinitions := isService || strings.HasPrefix(text, `{"check"`)

	switch n := o.IntN(8); {
	case n == 0:
		o.mistakes[file] = bad{text: text[:1+o.IntN(len(text)-1)]}
	case n == 1 && accepted(file): // a new file that is empty holds no trace of what was meant
		o.mistakes[file] = bad{text: ""}
	case n == 2 && file != EnrolmentFile: // there it is the same as a deletion
		o.mistakes[file] = bad{text: dangling}
	case n == 3: // the last quote is lost
		at := strings.LastIndex(text, `"`)
		o.mistakes[file] = bad{text[:at] + text[at+1:], onlyDefinitions}
	case n == 4 && isService:
		o.mistakes[file] = bad{strings.Replace(text, `"port"`, `"datacenter": "dc1", "port"`, 1), true}
	case n == 5 && isService: // the form of the HTTP API
		o.mistakes[file] = bad{strings.TrimSuffix(strings.TrimPrefix(text, `{"service": `), "}"), true}
	case n == 6 && isService && !strings.Contains(text, "ttl"): // the service gets an ID, and its check is forgotten
		o.mistakes[file] = bad{strings.Replace(text, `"port"`, `"id": "`+o.unique("id")+`", "port"`, 1), true}
	default: // a letter is lost in the second key
		first := strings.Index(text, `: `)
		at := first + strings.Index(text[first:], `"`) + 2
		o.mistakes[file] = bad{text[:at] + text[at+1:], onlyDefinitions}
	}

	// The values of node_meta have free names, so that is no mistake.
	if file == "site.json" && strings.Contains(o.mistakes[file].text, `"rck"`) {
		delete(o.mistakes, file)
	}
}

// write makes the directory hold the files with their mistakes. before are the files that it holds now.
func (o *operator) write(before texts) texts {
	now := maps.Clone(o.meant)
	for file, b := range o.mistakes {
		now[file] = b.text
	}
	for file := range before {
		o.put(texts{file: removed})
	}
	o.put(now)

	o.log = append(o.log, fmt.Sprintf("%q -hcl %q", now, o.Texts))
	return now
}

func (o *operator) broken(promise string, args ...any) {
	o.Helper()
	o.Fatalf("broken: %s %v\nthe files at each start:\n%s", promise, args, strings.Join(o.log, "\n"))
}

// restart does what an operator and the service manager do, and checks each promise.
func (o *operator) restart() {
	predicted, predictedErr := Start(o.Load, ReadFiles(o.Paths))
	cfg, err := o.start()
	if defined(predicted, predictedErr) != defined(cfg, err) || predicted.AdvertiseAddr != cfg.AdvertiseAddr {
		o.broken("agent -check predicts the start", predictedErr, err)
	}

	if err != nil && len(o.mistakes) > 0 && !slices.Equal(o.Texts, o.ranWith) {
		if _, err := o.start(); err == nil {
			o.broken("former files never run with new flags")
		}
		return
	}
	o.ranWith = o.Texts

	serviceOnly := !slices.ContainsFunc(slices.Collect(maps.Values(o.mistakes)), func(b bad) bool { return !b.serviceOnly })
	if serviceOnly && (err != nil || cfg.NodeMeta["rack"] != o.rack) {
		o.broken("valid settings apply although a service file is wrong", err)
	}
	if err != nil {
		if cfg, err = o.start(); err != nil {
			o.broken("the second start succeeds", err)
		}
	}

	if (len(cfg.Origin.Mistakes) > 0) != (len(o.mistakes) > 0) {
		o.broken("the agent reports a mistake exactly while there is one", cfg.Origin.Mistakes)
	}
	if !cfg.ACL.Mode().DefaultDeny {
		o.broken("a mistake opens nothing")
	}
	if !cfg.Server {
		o.broken("an enrolled host keeps its role")
	}
	o.checkServices(cfg)
	if !cfg.HasFormerSettings() {
		o.checkUnaffected(cfg)
	}
}

// checkUnaffected checks the services whose own files are right, and that have lost no check.
func (o *operator) checkUnaffected(cfg Config) {
	for name, checks := range o.services {
		isWrong := func(file string) bool {
			_, wrong := o.mistakes[file]
			return wrong
		}
		if slices.ContainsFunc(o.filesOf(name), isWrong) || checks < o.had[name] {
			continue
		}

		isAsMeant := func(s catalog.ServiceDefinition) bool { return s.Name == name && s.Port == o.ports[name] }
		if !slices.ContainsFunc(cfg.Services, isAsMeant) {
			o.broken("a wrong file holds back no other service", name)
		}
	}
}

func (o *operator) checkServices(cfg Config) {
	loose := map[string]int{}
	for _, c := range cfg.Checks {
		loose[c.ServiceID]++
	}
	has := map[string]int{}
	for _, s := range cfg.Services {
		has[s.Name] = len(s.Normalize().Checks) + loose[s.Normalize().ID]
	}

	for name, n := range has {
		if slices.Contains(o.deleted, name) {
			o.broken("a deleted service stays deleted", name)
		}
		if n != o.services[name] && (n != o.had[name] || n == 0) {
			o.broken("a service has the checks that it had or was meant to have", name, n)
		}
	}
	if len(o.mistakes) == 0 && !maps.Equal(has, o.services) {
		o.broken("right files apply as they are", has)
	}
	maps.Copy(o.had, has)
}

func TestStartsAfterEditsAndMistakes(t *testing.T) {
	t.Parallel()
	hosts := []string{"", "eth0=10.0.0.5/24", "docker0=172.17.0.1/16,bridge wg0=10.8.0.2/24 eth0=10.0.0.5/24"}

	for seed := range testsize.Pick[uint64](3, 15, 60) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			o := &operator{
				machine: newMachine(t, nil), Rand: rand.New(rand.NewPCG(seed, 0)),
				meant:    texts{"acl.json": `{` + aclSettings + `, "retry_join": ["10.0.0.1"]}`, "site.json": `{"node_meta": {}, "ui": true}`},
				mistakes: map[string]bad{}, services: map[string]int{}, had: map[string]int{}, ports: map[string]int{},
			}
			o.markEnrolled()
			o.meant[EnrolmentFile] = `{"server": true, "rejoin_after_leave": true, "tls": {}}`
			o.define("first")
			onDisk := o.write(nil)
			o.restart()
			accepted := maps.Clone(o.meant)

			for range 8 {
				for range o.IntN(4) {
					o.edit()
				}
				for range o.IntN(3) {
					o.err(func(file string) bool { return accepted[file] != "" })
				}
				o.Host = hosttest.Parse(pick(o, hosts))
				onDisk = o.write(onDisk)

				o.restart()
				if len(o.mistakes) == 0 {
					accepted = maps.Clone(o.meant)
				}
				maps.DeleteFunc(accepted, func(file, _ string) bool { return o.meant[file] == "" })
			}
		})
	}
}
