package agent

import (
	"bytes"
	"cmp"
	"encoding/json"

	"muster/catalog"
	"muster/catalog/command"
)

// The row of each check repeats the ID, name and tags of its service. So the memory for a registration grows with the
// product of their length and the number of checks: a body of 30 kB with a long ID can take more than 100 MB.

// copiesOfRepeats is about how often the repeated texts are in memory while a registration is normalized and encoded.
const copiesOfRepeats = 6

// mostRoomForRepeats is an upper bound for roomForRepeats, from a body that has not been decoded yet.
func mostRoomForRepeats(body []byte) int {
	const escaped = len(`\u003c`) // the most that one byte takes in a row

	mostChecks := int64(bytes.Count(body, []byte("{")) - 1)
	repeated := max(mostChecks, 0) * int64(len(body)*escaped)
	return copiesOfRepeats * int(min(repeated, command.MaxCommandBytes))
}

// roomForRepeats returns the memory that the repeated texts of a registration will take. It refuses a registration if
// they alone exceed a raft entry. The store would refuse it too, but only after it has built all the rows.
func roomForRepeats(def *catalog.ServiceDefinition) (int, error) {
	if len(def.Checks) == 0 {
		return 0, nil
	}

	repeated, err := json.Marshal([]any{cmp.Or(def.ID, def.Name), def.Name, def.Tags})
	if err != nil {
		return 0, err
	}

	size := int64(len(repeated)) * int64(len(def.Checks))
	if size > command.MaxCommandBytes {
		return 0, catalog.Errorf(catalog.TooLarge, "command is too large: it has at least %d bytes, the limit is %d; "+
			"each of the %d checks repeats the service's id, name and tags", size, command.MaxCommandBytes, len(def.Checks))
	}
	return copiesOfRepeats * int(size), nil
}
