package console

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"time"

	"github.com/urfave/cli/v2"
)

// parseError matches the flag parser's message for a value that it cannot read. That message gives no reason.
var parseError = regexp.MustCompile(`^(invalid value (".*") for flag -(\S+): )parse error$`)

// withValueAdvice replaces the words "parse error" in a message of the flag parser with what the user should write.
func withValueAdvice(flags []cli.Flag, message string) string {
	match := parseError.FindStringSubmatch(message)
	if match == nil {
		return message
	}

	start, name := match[1], match[3]
	value, _ := strconv.Unquote(match[2]) // the parser has quoted it
	for _, flag := range flags {
		if !slices.Contains(flag.Names(), name) {
			continue
		}

		switch flag.(type) {
		case *cli.DurationFlag:
			return start + durationAdvice(value)
		case *cli.IntFlag, *cli.Int64Flag:
			return start + "write a whole number"
		case *cli.UintFlag, *cli.Uint64Flag:
			return start + "write a whole number from 0 up"
		}
	}
	return message
}

// durationAdvice says what to write instead of a text that is not a duration.
func durationAdvice(text string) string {
	if _, err := strconv.ParseFloat(text, 64); err == nil {
		if _, err := time.ParseDuration(text + "s"); err == nil {
			return fmt.Sprintf("a duration needs a unit; for seconds, write %ss", text)
		}
	}
	return "write a duration such as 5s, 10m or 1h30m; the largest unit is the hour"
}
