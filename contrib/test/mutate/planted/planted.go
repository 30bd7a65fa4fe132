// Package planted switches on one of the faults that the command mutate has compiled into a test.
package planted

import (
	"fmt"
	"os"
	"strconv"
	"sync/atomic"
)

const (
	// Variable names the environment variable with the number of the active fault.
	Variable = "PLANTED_FAULT"
	// Reached starts the line that a test prints when it first passes a fault. The fault's number follows.
	Reached = "reached the planted fault "
	// Max is the most faults that one build can hold.
	Max = 4096
)

var (
	active, noneActive = strconv.Atoi(os.Getenv(Variable))
	reached            [Max]atomic.Bool
)

// Fault reports whether a fault is on. It allocates only at its first call for each fault, because tests count allocations.
func Fault(number int) bool {
	if !reached[number].Load() && !reached[number].Swap(true) {
		fmt.Fprintf(os.Stderr, "\n%s%d\n", Reached, number)
	}
	return noneActive == nil && number == active
}
