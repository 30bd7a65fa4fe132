//go:build !windows

package logging

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"log/syslog"
	"strings"
)

var facilities = map[string]syslog.Priority{
	"KERN": syslog.LOG_KERN, "USER": syslog.LOG_USER, "MAIL": syslog.LOG_MAIL, "DAEMON": syslog.LOG_DAEMON, "AUTH": syslog.LOG_AUTH,
	"SYSLOG": syslog.LOG_SYSLOG, "LPR": syslog.LOG_LPR, "NEWS": syslog.LOG_NEWS, "UUCP": syslog.LOG_UUCP, "CRON": syslog.LOG_CRON,
	"AUTHPRIV": syslog.LOG_AUTHPRIV, "FTP": syslog.LOG_FTP,
	"LOCAL0": syslog.LOG_LOCAL0, "LOCAL1": syslog.LOG_LOCAL1, "LOCAL2": syslog.LOG_LOCAL2, "LOCAL3": syslog.LOG_LOCAL3,
	"LOCAL4": syslog.LOG_LOCAL4, "LOCAL5": syslog.LOG_LOCAL5, "LOCAL6": syslog.LOG_LOCAL6, "LOCAL7": syslog.LOG_LOCAL7,
}

// openSyslog connects to a datagram socket. An empty path means that of the host's daemon.
func openSyslog(socket, facility, tag string) (io.WriteCloser, error) {
	code, known := facilities[strings.ToUpper(cmp.Or(facility, "LOCAL0"))]
	if !known {
		return nil, fmt.Errorf("syslog_facility %q is not a facility such as LOCAL0 or DAEMON", facility)
	}
	network := ""
	if socket != "" {
		network = "unixgram"
	}
	w, err := syslog.Dial(network, socket, code|syslog.LOG_INFO, tag)
	if err != nil {
		return nil, fmt.Errorf("no syslog daemon listens on this host: %w", err)
	}
	return syslogWriter{w}, nil
}

// syslogWriter takes the lines of a [journalHandler], one at a time.
type syslogWriter struct{ *syslog.Writer }

// Write implements io.Writer.
func (w syslogWriter) Write(line []byte) (int, error) {
	priority, text, _ := bytes.Cut(line, []byte(">"))
	send := w.Info
	switch string(priority) {
	case "<3":
		send = w.Err
	case "<4":
		send = w.Warning
	case "<7":
		send = w.Debug
	}
	return len(line), send(string(text))
}
