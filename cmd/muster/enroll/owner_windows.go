package enroll

import "io/fs"

// agentOwner never knows another owner, because Windows has no user IDs.
func agentOwner(fs.FileInfo) owner { return caller }
