package doctor

import "io/fs"

// ownerOf knows no owner: Windows has no user ids.
func ownerOf(fs.FileInfo) (uid uint32, known bool) { return 0, false }
