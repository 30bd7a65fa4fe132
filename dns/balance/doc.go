// Package balance spreads clients over the instances of a service. It selects and orders the records of an answer by
// priority, weight and client.
//
// [Choose] makes a single selection. A cached answer has a [Plan], from which a [Picker] selects without allocating.
package balance
