package catalog

// KnowsACL reports whether a server at the given level can apply changes to tokens, policies and roles.
func KnowsACL(level int) bool { return level >= LevelACL }
