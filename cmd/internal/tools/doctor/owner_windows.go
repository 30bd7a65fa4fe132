package doctor

import "io/fs"

// ownerOf never knows the owner, because Windows has no user IDs.
func ownerOf(fs.FileInfo) (uid uint32, known bool) { return 0, false }
