package database

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"net"
	"net/http/httptest"
	"os"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/iotest"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"
)

const password = "open-sesame"

// cannedConn is a server that replies with the same bytes, whatever it is asked.
type cannedConn struct {
	net.Conn
	mu      sync.Mutex
	replies io.Reader
	heard   bytes.Buffer
}

func (c *cannedConn) Read(p []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.replies.Read(p)
}

func (c *cannedConn) Write(p []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.heard.Write(p)
}

func (*cannedConn) Close() error                { return nil }
func (*cannedConn) SetDeadline(time.Time) error { return nil }
func (*cannedConn) RemoteAddr() net.Addr        { return &net.TCPAddr{} }

// play returns the role, followed by the class and text of any error, and what the server has heard.
func play(ask Ask, replies string) (outcome, heard string) {
	return playAs(ask, Login{User: "muster", Password: password}, replies)
}

func playAs(ask Ask, l Login, replies string) (outcome, heard string) {
	conn := &cannedConn{replies: iotest.OneByteReader(strings.NewReader(replies))} // a driver must not read ahead
	outcome, err := ask(context.Background(), conn, l)
	if err != nil {
		classes := map[Failure]string{
			Silent: "silent", Unfit: "unfit", TurnedAway: "away", BrokenHandshake: "broken", CannotSave: " cannot save",
		}
		outcome += fmt.Sprintf("%s: %v", classes[FailureOf(err)], err)
	}

	conn.mu.Lock()
	defer conn.mu.Unlock()
	return outcome, conn.heard.String()
}

type replyCases map[string]struct{ replies, want string }

func redisInfo(text string) string {
	return fmt.Sprintf("+OK\r\n+PONG\r\n$%d\r\n%s\r\n", len(text), text)
}

func redisCannotSave(info string) string {
	return strings.Replace(redisInfo(info), "+PONG", "-MISCONF Errors writing to the AOF file", 1)
}

var redisCases = replyCases{
	"primary, full disk":  {redisCannotSave("role:master"), "primary cannot save: MISCONF Errors writing"},
	"replica, full disk":  {redisCannotSave("role:slave"), "replica cannot save: MISCONF Errors writing"},
	"empty, full disk":    {redisCannotSave("role:slave\r\nmaster_link_down_since_seconds:-1"), "unfit: the replica has not"},
	"INFO fails too":      {"-MISCONF no\r\n-MISCONF no\r\n", "unfit: MISCONF"},
	"empty replica, 6.0":  {redisInfo("role:slave\r\nmaster_link_down_since_seconds:1700000000"), "unfit: the replica has not"},
	"orphaned for a year": {redisInfo("role:slave\r\nmaster_link_down_since_seconds:31536000"), "replica"},

	"primary":           {redisInfo("# Replication\r\nrole:master\r\n"), "primary"},
	"orphaned replica":  {redisInfo("role:slave\r\nmaster_link_down_since_seconds:12\r\n"), "replica"},
	"empty replica":     {redisInfo("role:slave\r\nmaster_link_down_since_seconds:-1\r\n"), "unfit: the replica has not"},
	"Sentinel":          {redisInfo(""), "unfit: the reply has no role"},
	"loading":           {"+OK\r\n-LOADING the dataset\r\n", "unfit: LOADING"},
	"full":              {"-ERR max number of clients reached\r\n", "away: ERR max"},
	"wrong password":    {"-WRONGPASS invalid\r\n" + redisInfo("role:master"), "away: WRONGPASS"},
	"quoted arguments":  {"-ERR unknown command 'AUTH', with args beginning with: 'open-ses'\r\n", "unfit: ERR unknown"},
	"quoted password":   {"-ERR what is open-sesame\r\n", "unfit: the server replies with an error"},
	"another protocol":  {"HTTP/1.1 400 Bad Request\r\n", "unfit: the reply is not"},
	"a huge length":     {"$99999999999\r\n", "unfit: the reply is not"},
	"a negative length": {"$-5\r\n", "unfit: the reply is not"},
	"cut short":         {"$50\r\nrole:master", "silent: unexpected EOF"},
	"endless":           {strings.Repeat("+OK\r\n", maxReply/4) + redisInfo("role:master"), "silent: EOF"},
}

func postgresSays(messages ...pgproto3.BackendMessage) string {
	var all []byte
	for _, m := range messages {
		all, _ = m.Encode(all) // they are small
	}
	return string(all)
}

func postgresAnswers(value string) string {
	ready := &pgproto3.ReadyForQuery{TxStatus: 'I'}
	return postgresSays(&pgproto3.AuthenticationOk{}, ready, &pgproto3.RowDescription{Fields: make([]pgproto3.FieldDescription, 1)},
		&pgproto3.DataRow{Values: [][]byte{[]byte(value)}}, &pgproto3.CommandComplete{}, ready)
}

func postgresRefuses(code, message string) string {
	return postgresSays(&pgproto3.ErrorResponse{Severity: "FATAL", Code: code, Message: message})
}

var postgresCases = replyCases{
	"primary":             {postgresAnswers("f"), "primary"},
	"replica":             {postgresAnswers("t"), "replica"},
	"another value":       {postgresAnswers("x"), "unfit: the reply has no role"},
	"starting":            {postgresRefuses("57P03", "starting up"), "unfit: FATAL: starting up"},
	"full":                {postgresRefuses("53300", "too many clients"), "away: FATAL: too many"},
	"wrong password":      {postgresRefuses("28P01", "failed"), "away"},
	"full pooler":         {postgresRefuses("08P01", "no more connections allowed"), "away"},
	"full pool of a user": {postgresRefuses("08P01", "client connections exceeded (max_user_client_connections)"), "away"},
	"pooler, no backend":  {postgresRefuses("08P01", "server login has been failing"), "unfit"},
	"wants the clear one": {postgresSays(&pgproto3.AuthenticationCleartextPassword{}), "away: the server asks for the password"},
	"hangs up":            {"", "silent: failed to receive message"},
	"a huge length":       {"E\x00\xff\xff\xff", "silent"},
	"a huge count":        {"v\x00\x00\x00\x0c\x00\x00\x00\x00\x7f\xff\xff\xff", "silent"},
}

func mysqlPacket(sequence byte, body string) string {
	return string([]byte{byte(len(body)), 0, 0, sequence}) + body
}

func mysqlOK(sequence, rows byte) string {
	return mysqlPacket(sequence, string([]byte{0, rows, 0, 2, 0, 0, 0}))
}

func mysqlRefuses(sequence byte, number uint16) string {
	return mysqlPacket(sequence, string([]byte{0xff, byte(number), byte(number >> 8)})+"#HY000no")
}

var (
	mysqlGreeting = mysqlPacket(0, "\x0a8.0\x00\x01\x00\x00\x0012345678\x00\x81\x82\x21\x02\x00\x08\x00\x15"+
		strings.Repeat("\x00", 10)+"123456789012\x00mysql_native_password\x00")
	mysqlLogin = mysqlGreeting + mysqlOK(2, 0)
)

var mysqlCases = replyCases{
	"primary":             {mysqlLogin + mysqlOK(1, 0) + mysqlOK(1, 1), "primary"},
	"replica":             {mysqlLogin + mysqlOK(1, 0) + mysqlOK(1, 0), "replica"},
	"primary, no InnoDB":  {mysqlLogin + mysqlOK(1, 0) + mysqlRefuses(1, 1193) + mysqlOK(1, 1), "primary"},
	"replica, no InnoDB":  {mysqlLogin + mysqlOK(1, 0) + mysqlRefuses(1, 1193) + mysqlOK(1, 0), "replica"},
	"another error":       {mysqlLogin + mysqlOK(1, 0) + mysqlRefuses(1, 1053) + mysqlOK(1, 1), "unfit: Error 1053"},
	"Galera, no quorum":   {mysqlLogin + mysqlRefuses(1, 1047), "unfit: Error 1047"},
	"full":                {mysqlRefuses(0, 1040), "away: Error 1040"},
	"wrong password":      {mysqlGreeting + mysqlRefuses(2, 1045), "away"},
	"expired password":    {mysqlLogin + mysqlRefuses(1, 1820), "away"},
	"bad handshake":       {mysqlGreeting + mysqlRefuses(2, 1043), "broken"},
	"wants the clear one": {mysqlGreeting + mysqlPacket(2, "\xfemysql_clear_password\x00"), "broken"},
	"wants this file":     {mysqlLogin + mysqlPacket(1, "\xfbdatabase_test.go"), "silent"},
	"a huge count":        {mysqlLogin + mysqlOK(1, 0) + mysqlPacket(1, "\xfe\x00\x00\x00\x00\x10\x00\x00\x00"), "silent"},
}

func TestReplies(t *testing.T) {
	for product, p := range map[string]struct {
		ask   Ask
		cases replyCases
	}{"Redis": {AskRedis, redisCases}, "PostgreSQL": {AskPostgres, postgresCases}, "MySQL": {AskMySQL, mysqlCases}} {
		for name, c := range p.cases {
			got, heard := play(p.ask, c.replies)
			if !strings.HasPrefix(got, c.want) || strings.Contains(got, password[:6]) {
				t.Errorf("%s, %s: got %q, want %q", product, name, got, c.want)
			}
			if product != "Redis" && strings.Contains(heard, password) {
				t.Errorf("%s, %s: the server gets the password", product, name)
			}
		}
	}
}

func TestMySQLAsksForInnoDBsVariableUnlessTheServerLacksIt(t *testing.T) {
	_, heard := play(AskMySQL, mysqlCases["primary, no InnoDB"].replies)

	got := regexp.MustCompile(`@@global\.\w+|INTO|FROM`).FindAllString(heard, -1)
	want := []string{ // MariaDB has deprecated INTO after FROM
		"INTO", "FROM", "@@global.read_only", "@@global.innodb_read_only",
		"INTO", "FROM", "@@global.read_only",
	}
	if !slices.Equal(got, want) {
		t.Errorf("the statements have %q, want %q", got, want)
	}
}

func TestPostgresSendsAClearPasswordOnlyToAVerifiedServer(t *testing.T) {
	// This server only lends its certificate.
	lender := httptest.NewTLSServer(nil)
	defer lender.Close()

	authority := x509.NewCertPool()
	authority.AddCert(lender.Certificate())

	for _, c := range []struct {
		name  string
		tls   *tls.Config
		sends bool
	}{
		{"verified TLS", &tls.Config{RootCAs: authority, ServerName: "example.com"}, true},
		{"tls_skip_verify", &tls.Config{InsecureSkipVerify: true}, false},
	} {
		client, server := net.Pipe()
		heard := make(chan string)
		go func() { heard <- askForClearPassword(server, lender.TLS.Certificates) }()

		_, err := AskPostgres(t.Context(), client, Login{User: "muster", Password: password, TLS: c.tls})
		client.Close()

		if sent := <-heard == password; sent != c.sends || (err == errCleartext) == c.sends {
			t.Errorf("%s: the server gets the password: %t, want %t; the error is %v", c.name, sent, c.sends, err)
		}
	}
}

// askForClearPassword plays a PostgreSQL with TLS and the method "password". It returns the password that it gets. After
// any error, the last read fails too.
func askForClearPassword(conn net.Conn, certificates []tls.Certificate) string {
	defer conn.Close()

	pgproto3.NewBackend(conn, conn).ReceiveStartupMessage() // the request for TLS
	io.WriteString(conn, "S")

	secure := tls.Server(conn, &tls.Config{Certificates: certificates, SessionTicketsDisabled: true})
	backend := pgproto3.NewBackend(secure, secure)
	backend.ReceiveStartupMessage()
	io.WriteString(secure, postgresSays(&pgproto3.AuthenticationCleartextPassword{}))

	message, _ := backend.Receive()
	if reply, is := message.(*pgproto3.PasswordMessage); is {
		return reply.Password
	}
	return ""
}

func FuzzRedis(f *testing.F)    { fuzzReplies(f, AskRedis, redisCases) }
func FuzzPostgres(f *testing.F) { fuzzReplies(f, AskPostgres, postgresCases) }
func FuzzMySQL(f *testing.F)    { fuzzReplies(f, AskMySQL, mysqlCases) }

// fuzzReplies checks that no reply causes a panic, or takes much memory.
func fuzzReplies(f *testing.F, ask Ask, cases replyCases) {
	const maxAllocated = 64 << 20 // a packet of MySQL may claim 16 MiB

	for _, c := range cases {
		f.Add(c.replies[:min(len(c.replies), 1000)])
	}

	f.Fuzz(func(t *testing.T, replies string) {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		outcome, _ := play(ask, replies)
		runtime.ReadMemStats(&after)

		if allocated := after.TotalAlloc - before.TotalAlloc; allocated > maxAllocated || outcome == "" {
			t.Errorf("the outcome is %q, and takes %d bytes", outcome, allocated)
		}
	})
}

func TestPostgresIgnoresVariablesAndKeepsThem(t *testing.T) {
	variables := map[string]string{"PGSERVICE": "missing", "PGOPTIONS": "-c role=admin", "PGSSLMODE": "require", "PGPORT": "x"}
	for name, value := range variables {
		t.Setenv(name, value)
	}

	cfg, err := parseWithoutEnvironment()
	if err != nil || cfg.TLSConfig != nil || len(cfg.RuntimeParams) != 1 {
		t.Fatalf("the variables have an effect: %+v, %v", cfg, err)
	}

	for name, want := range variables {
		if got := os.Getenv(name); got != want {
			t.Errorf("scripts get %s=%q, want %q", name, got, want)
		}
	}
}
