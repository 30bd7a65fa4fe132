// Package api declares the JSON types of the HTTP API. The server (httpapi) and its clients share them.
//
// Field names are the JSON keys and the selectors of ?filter, so they must not change. Lists and maps are empty rather
// than null unless a field says otherwise, because clients in scripting languages iterate over them.
package api
