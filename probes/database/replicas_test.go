package database

import (
	"crypto/tls"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgproto3"
)

// postgresSession is a server of some release that answers one question with each word. "error" is an error reply, and
// "fatal" one that ends the connection.
func postgresSession(release, answers string) string {
	ready := &pgproto3.ReadyForQuery{TxStatus: 'I'}
	replies := postgresSays(&pgproto3.AuthenticationOk{}, &pgproto3.ParameterStatus{Name: "server_version", Value: release}, ready)

	for answer := range strings.FieldsSeq(answers) {
		switch answer {
		case "error":
			replies += postgresSays(&pgproto3.ErrorResponse{Severity: "ERROR", Code: "42883", Message: "no such function"}, ready)
		case "fatal":
			replies += postgresRefuses("57P01", "shutting down")
		default:
			replies += postgresSays(&pgproto3.RowDescription{Fields: make([]pgproto3.FieldDescription, 1)},
				&pgproto3.DataRow{Values: [][]byte{[]byte(answer)}}, &pgproto3.CommandComplete{}, ready)
		}
	}
	return replies
}

// The questions are whether the server is in recovery, and whether it restores a backup.
func TestARestoreIsNoReplica(t *testing.T) {
	for name, c := range (replyCases{
		"a primary is asked nothing more": {postgresSession("15.4", "f"), "primary"},
		"a standby":                       {postgresSession("15.4 (Debian)", "t f"), "replica"},
		"a restore":                       {postgresSession("18beta1", "t t"), "unfit: restores a backup"},
		"the question is not allowed":     {postgresSession("15.4", "t error"), "replica"},
		"the server stops meanwhile":      {postgresSession("15.4", "t fatal"), "unfit: FATAL: shutting down"},
		"it hangs up":                     {postgresSession("15.4", "t"), "silent"},
		"an old release is not asked":     {postgresSession("11.22", "t"), "replica"},
	}) {
		got, _ := playAs(AskPostgres, Login{User: "muster", RefuseRestore: true}, c.replies)
		if !strings.HasPrefix(got, c.want) {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestWhetherAReplicaReplicates(t *testing.T) {
	const needsGrant = `unfit: the role "replicating" needs a grant. Run this on the primary: `
	mysqlReplica := mysqlCases["replica"].replies

	for name, c := range map[string]struct {
		ask           Ask
		replies, want string
	}{
		// The questions are whether the server is in recovery, whether the account has the grant, and whether it streams.
		"PostgreSQL, a primary": {AskPostgres, postgresSession("15.4", "f"), "primary"},
		"PostgreSQL streams":    {AskPostgres, postgresSession("15.4", "t t t"), "replicating"},
		"PostgreSQL does not":   {AskPostgres, postgresSession("15.4", "t t f"), "replica"},
		"PostgreSQL, no grant":  {AskPostgres, postgresSession("15.4", "t f"), needsGrant + "GRANT pg_read_all_stats TO muster"},

		"MySQL, a primary":       {AskMySQL, mysqlCases["primary"].replies, "primary"},
		"MySQL runs its threads": {AskMySQL, mysqlReplica + mysqlOK(1, 1), "replicating"},
		"MySQL does not":         {AskMySQL, mysqlReplica + mysqlOK(1, 0), "replica"},
		"MySQL, no grant":        {AskMySQL, mysqlReplica + mysqlRefuses(1, 1142), needsGrant + "GRANT SELECT ON performance_schema.* TO muster"},

		"Redis, a primary":   {AskRedis, redisInfo("role:master"), "primary"},
		"Redis has its link": {AskRedis, redisInfo("role:slave\r\nmaster_link_status:up"), "replicating"},
		"Redis has lost it":  {AskRedis, redisInfo("role:slave\r\nmaster_link_status:down"), "replica"},
	} {
		if got, _ := playAs(c.ask, Login{User: "muster", AskReplication: true}, c.replies); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestAPostgresThatCannotForkTurnsTheProbeAway(t *testing.T) {
	const english = "Ecould not fork new process for connection: Resource temporarily unavailable\n\x00"

	for name, c := range map[string]struct {
		tls     *tls.Config
		replies string
	}{
		"in reply to the login":           {nil, english},
		"in reply to the request for TLS": {&tls.Config{ServerName: "db"}, english},
		"in another language":             {nil, "Ekonnte neuen Prozess nicht starten\n\x00"},
	} {
		got, _ := playAs(AskPostgres, Login{User: "muster", TLS: c.tls}, c.replies)
		if !strings.HasPrefix(got, "away: the server cannot fork") {
			t.Errorf("%s: got %q", name, got)
		}
	}
}
