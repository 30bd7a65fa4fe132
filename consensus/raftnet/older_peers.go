package raftnet

// encodeHelloV1 returns a version 1 hello for the server with the given ID. Servers of level 0 know no other.
func encodeHelloV1(id string) []byte { return append([]byte{helloV1, byte(len(id))}, id...) }
