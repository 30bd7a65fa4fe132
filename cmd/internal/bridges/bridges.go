// Package bridges tells the bridges of containers from those that may lead to the network. The agent's DNS admits the
// first kind at addresses.dns_containers, and the tools say why it drops the queries of the second.
package bridges

import (
	"errors"
)

// Links shows the interfaces of this machine.
type Links struct{}

// ErrKeptOut means that containers are on a bridge which may also lead to the network.
var ErrKeptOut = errors.New("the queries of containers are dropped")

// Remedy says what ends ErrKeptOut.
const Remedy = "take that port out of the bridge, or give the containers another bridge. " +
	"If the network may ask too, put the address into addresses.dns, with port 53"

// ErrNoBridge means that no bridge has an address. Its engine may not be running.
var ErrNoBridge = errors.New("no bridge has that address now")
