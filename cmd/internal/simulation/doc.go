// Package simulation tests whole clusters. Its tests draw a configuration, what users do and what goes wrong, run real
// agents in one process and in virtual time, and compare what they answer with package model. DESIGN.md explains how to
// search, and how to read a failure.
package simulation
