package database

import (
	"context"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5/pgconn"

	"muster/catalog"
)

// PostgreSQL is in recovery both as a standby and while it restores a backup. If a restore counted as a replica, its end
// would look like a promotion, and a database with old data could get the primary's name.
//
// An account without privileges cannot see whether a server is in standby mode. But only a restore has a recovery target
// and has never tried to stream. A restore without a target looks exactly like a standby that is fed by log shipping,
// which must be able to take over. So that one counts as a replica.
const postgresRestoreQuestion = `SELECT CASE WHEN pg_catalog.concat(
	pg_catalog.current_setting('recovery_target', true), pg_catalog.current_setting('recovery_target_time', true),
	pg_catalog.current_setting('recovery_target_lsn', true), pg_catalog.current_setting('recovery_target_name', true),
	pg_catalog.current_setting('recovery_target_xid', true)
) = '' THEN false ELSE pg_catalog.pg_last_wal_receive_lsn() IS NULL END`

// firstWithTargets is the first release of PostgreSQL that shows the target of a recovery as a setting.
const firstWithTargets = 12

const (
	// Without this grant, the status of the receiver reads as NULL.
	postgresGrantQuestion = `SELECT pg_catalog.pg_has_role('pg_read_all_stats', 'USAGE')`

	// A standby whose history has diverged keeps its receiver, which then only waits. So the status matters.
	postgresReplicationQuestion = `SELECT NOT pg_catalog.pg_is_wal_replay_paused()
	AND EXISTS (SELECT FROM pg_catalog.pg_stat_wal_receiver WHERE status = 'streaming')`
)

var errRestoring = &Error{Unfit, errors.New("restores a backup to a recovery target, so it is neither a primary nor a replica")}

// postgresRoleInRecovery returns the role of a server that is in recovery.
func postgresRoleInRecovery(ctx context.Context, session *pgconn.PgConn, l Login) (string, error) {
	if l.RefuseRestore {
		if err := refuseRestore(ctx, session); err != nil {
			return "", err
		}
	}
	if !l.AskReplication {
		return catalog.RoleReplica, nil
	}

	hasGrant, err := askPostgresFlag(ctx, session, postgresGrantQuestion)
	if err != nil {
		return "", err
	}
	if !hasGrant {
		return "", missingGrant("pg_read_all_stats", l.User)
	}

	replicates, err := askPostgresFlag(ctx, session, postgresReplicationQuestion)
	if err != nil {
		return "", err
	}
	return replicaRole(replicates), nil
}

// refuseRestore returns an error if the server restores a backup, or if the connection ends before it has said so.
func refuseRestore(ctx context.Context, session *pgconn.PgConn) error {
	var release int
	_, err := fmt.Sscanf(session.ParameterStatus("server_version"), "%d", &release)
	if err != nil || release < firstWithTargets {
		return nil
	}

	restores, err := askPostgresFlag(ctx, session, postgresRestoreQuestion)
	switch {
	case restores:
		return errRestoring
	case session.IsClosed():
		return err
	}
	return nil // also after an error reply, because a pooler or a fork of PostgreSQL may not allow the question
}
