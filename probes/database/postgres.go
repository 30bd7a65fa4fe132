package database

import (
	"cmp"
	"context"
	"errors"
	"net"
	"os"
	"regexp"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"

	"muster/catalog"
)

// postgresDefaults is never modified.
var postgresDefaults, errPostgresDefaults = parseWithoutEnvironment()

// parseWithoutEnvironment returns settings that owe nothing to PG* variables, which are meant for scripts.
//
// pgconn accepts only settings that it has parsed, and always reads those variables then. No option overrides PGSERVICE.
// So they are hidden for this one call. It must run before main, because later a script could start without them.
func parseWithoutEnvironment() (*pgconn.Config, error) {
	for _, pair := range os.Environ() {
		name, value, _ := strings.Cut(pair, "=")
		if strings.HasPrefix(name, "PG") {
			os.Unsetenv(name)
			defer os.Setenv(name, value)
		}
	}

	// With a password, pgconn leaves ~/.pgpass alone.
	return pgconn.ParseConfig("host=self user=none password=none sslmode=disable sslrootcert='' application_name=muster-probe")
}

// AskPostgres is the [Ask] function of PostgreSQL.
func AskPostgres(ctx context.Context, conn net.Conn, l Login) (role string, err error) {
	if errPostgresDefaults != nil {
		return "", errPostgresDefaults
	}

	session, err := pgconn.ConnectConfig(ctx, postgresConfig(conn, l))
	if err != nil {
		return "", postgresError(err)
	}
	defer session.Close(ctx)

	// The login also tells the role, but a pooler answers that by itself.
	inRecovery, err := askPostgresFlag(ctx, session, "SELECT pg_catalog.pg_is_in_recovery()")
	if err != nil {
		return "", err
	}
	if !inRecovery {
		return catalog.RolePrimary, nil
	}
	return postgresRoleInRecovery(ctx, session, l)
}

// askPostgresFlag asks a question whose answer is one boolean.
func askPostgresFlag(ctx context.Context, session *pgconn.PgConn, question string) (bool, error) {
	results, err := session.Exec(ctx, question).ReadAll()
	if err != nil {
		return false, postgresError(err)
	}
	if len(results) != 1 || len(results[0].Rows) != 1 || len(results[0].Rows[0]) != 1 {
		return false, errNoRole
	}

	switch string(results[0].Rows[0][0]) {
	case "f":
		return false, nil
	case "t":
		return true, nil
	}
	return false, errNoRole
}

func postgresConfig(conn net.Conn, l Login) *pgconn.Config {
	cfg := postgresDefaults.Copy()
	cfg.User = l.User
	cfg.Password = l.Password
	cfg.Database = cmp.Or(l.Database, "postgres")

	cfg.LookupFunc = func(_ context.Context, host string) ([]string, error) { return []string{host}, nil }
	cfg.DialFunc = dialOnce(WithReader(conn, newForkErrorReader(limited(conn))))
	cfg.MaxProtocolMessageBodyLen = maxReply

	cfg.TLSConfig = l.TLS
	if l.TLS == nil || l.TLS.InsecureSkipVerify {
		cfg.RequireAuth = "!password" // that method sends the password as it is
	}
	return cfg
}

var errCleartext = &Error{TurnedAway, errors.New(
	"the server asks for the password in clear text; use scram-sha-256 in pg_hba.conf, or verified TLS")}

func postgresError(err error) error {
	if errors.Is(err, errCannotFork) {
		return errCannotFork
	}
	if reply, ok := errors.AsType[*pgconn.PgError](err); ok {
		return &Error{postgresFailure(reply), reply}
	}
	if strings.Contains(err.Error(), "server requested password authentication") { // pgconn has no type for this
		return errCleartext
	}

	// The outer errors name the placeholder host of postgresDefaults.
	for strings.Contains(err.Error(), "(self)") {
		inner := firstCause(err)
		if inner == nil {
			break
		}
		err = inner
	}
	return err
}

// firstCause is like errors.Unwrap, and also unwraps joined errors.
func firstCause(err error) error {
	if joined, ok := err.(interface{ Unwrap() []error }); ok {
		return cmp.Or(joined.Unwrap()...)
	}
	return errors.Unwrap(err)
}

// poolerRefusal matches the messages of a PgBouncer that is full or refuses the login. It has one code for all errors.
// "client connections exceeded" is for the limits per database and per user, which came with PgBouncer 1.24.
var poolerRefusal = regexp.MustCompile(
	`authentication failed|no more connections|client connections exceeded|no such user|login rejected|SSL required`)

func postgresFailure(reply *pgconn.PgError) Failure {
	const (
		invalidAuthorization  = "28" // a class of codes
		tooManyConnections    = "53300"
		insufficientPrivilege = "42501"
		protocolViolation     = "08P01"
	)

	switch {
	case strings.HasPrefix(reply.Code, invalidAuthorization):
		return TurnedAway
	case reply.Code == tooManyConnections, reply.Code == insufficientPrivilege:
		return TurnedAway
	case reply.Code == protocolViolation && poolerRefusal.MatchString(reply.Message):
		return TurnedAway
	}
	return Unfit
}
