package liveness

// This file holds what only older releases need. A release is named by the highest catalog level that it knows.
// Members whose release cannot report leases or be a witness need no code here: they only leave [Member] fields unset.

// holderWithoutAddress returns the holder for a client of level 3 or lower, which names no address in its feed.
func holderWithoutAddress(name string) Holder { return HolderOf(name, "") }
