// Package remote runs external probes: checks of nodes without an agent, and checks that ask for several observers. It
// decides which checks this agent probes, and writes its results to the catalog.
package remote
