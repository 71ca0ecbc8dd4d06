package dbserver

import (
	"context"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup/restore"
	"github.com/dbbot/dbbot/ops/backup/workdir"
	"github.com/dbbot/dbbot/ops/pg/connect"
)

// SpaceReader asks the provider of the live database for the use and the limit of its storage. The limit is 0 if it is
// unknown.
type SpaceReader func(ctx context.Context) (usedBytes, limitBytes int64)

const (
	// UnknownSpace is the value of CurrentState.FreeBytes if nothing reports the free space.
	UnknownSpace = -1
	// EmptyDatabaseBytes is about the size of PostgreSQL's own tables in a database.
	EmptyDatabaseBytes = 8 << 20
	// MaxUnseenDiskBytes is the most that a rehearsal copies on the live server if its free space is unknown.
	MaxUnseenDiskBytes = 1 << 30
	// supabaseFreePlanBytes is the size of all databases at which Supabase makes a free project read-only, and
	// minSupabasePaidDiskBytes tells paid projects from it, whose disks begin at 8 GB
	// (https://supabase.com/docs/guides/platform/database-size).
	supabaseFreePlanBytes    = 500e6
	minSupabasePaidDiskBytes = 6e9
)

const allDatabasesSizeSQL = `(SELECT coalesce(sum(pg_database_size(oid)), 0)::bigint FROM pg_database
	WHERE has_database_privilege(oid, 'CONNECT') OR pg_has_role('pg_read_all_stats', 'USAGE'))`

// spaceSQL returns the data directory, the space below Neon's limit for all databases of a branch, and the size of all
// databases if $1 is true. Each may be NULL.
const spaceSQL = `SELECT CASE WHEN pg_has_role('pg_read_all_settings', 'USAGE')
	THEN current_setting('data_directory') END,
	CASE WHEN most > 0 THEN greatest(0, most - ` + allDatabasesSizeSQL + `) END,
	CASE WHEN $1 THEN ` + allDatabasesSizeSQL + ` END
	FROM (SELECT pg_size_bytes(nullif(current_setting('neon.max_cluster_size', true), ''))) s (most)`

// usedDiskSQL returns the size of all databases, and the size to which the write-ahead log may grow.
const usedDiskSQL = `SELECT ` + allDatabasesSizeSQL + `, pg_size_bytes(current_setting('max_wal_size'))`

// Room is the space that a server has for another database. Verifications, copies and restores all judge by it.
type Room struct {
	FreeBytes     int64 // on the disk, and below the provider's limit; may be UnknownSpace
	FreePlanBytes int64 // below the limit of Supabase's free plan, which the project may not have; may be UnknownSpace

	StatedDisk   *StatedDisk // nil without disk_size
	IsLiveServer bool
}

// StatedDisk is what remains of the size that the team has stated. The disk may have grown since, or have other files.
type StatedDisk struct {
	FreeBytes      int64
	LogGrowthBytes int64 // that the write-ahead log may still take of FreeBytes
}

// ReadRoom asks the server, the disk if the server runs on this machine, and the provider if it is the live server.
// The space of a copy that the target replaces counts as free.
func (s *Server) ReadRoom(ctx context.Context, isLiveServer bool) (Room, error) {
	room := Room{FreeBytes: UnknownSpace, FreePlanBytes: UnknownSpace, IsLiveServer: isLiveServer}
	var providerUsed, providerLimit int64
	if room.IsLiveServer && s.Target.ReadLiveSpace != nil {
		providerUsed, providerLimit = s.Target.ReadLiveSpace(ctx)
	}
	if providerLimit > 0 {
		room.FreeBytes = max(0, providerLimit-providerUsed+s.Target.FreedBytes)
	}

	if room.IsLiveServer && s.Target.LiveDiskBytes > 0 {
		disk, err := s.readStatedDisk(ctx)
		if err != nil {
			return room, ExplainServerError(err)
		}
		room.StatedDisk = &disk
	}

	var dir *string
	var belowLimit, used *int64
	hasPaidDisk := max(providerLimit, s.Target.LiveDiskBytes) >= minSupabasePaidDiskBytes
	mayHaveFreePlan := s.IsSupabase && !s.IsSuperuser && !hasPaidDisk
	if err := s.Conn.QueryRow(ctx, spaceSQL, mayHaveFreePlan).Scan(&dir, &belowLimit, &used); err != nil {
		return room, ExplainServerError(err)
	}

	if belowLimit != nil {
		room.FreeBytes = chooseLessSpace(room.FreeBytes, *belowLimit+s.Target.FreedBytes)
	}
	if used != nil && *used < supabaseFreePlanBytes {
		room.FreePlanBytes = supabaseFreePlanBytes - *used + s.Target.FreedBytes
	}
	if dir != nil && s.IsLocal() {
		if onDisk := workdir.FreeBytes(*dir); onDisk > 0 {
			room.FreeBytes = chooseLessSpace(room.FreeBytes, onDisk+s.Target.FreedBytes)
		}
	}
	return room, nil
}

func (s *Server) readStatedDisk(ctx context.Context) (StatedDisk, error) {
	var databaseBytes, maxLogBytes, logBytes int64
	if err := s.Conn.QueryRow(ctx, usedDiskSQL).Scan(&databaseBytes, &maxLogBytes); err != nil {
		return StatedDisk{}, err
	}

	err := s.Conn.QueryRow(ctx, "SELECT coalesce(sum(size), 0)::bigint FROM pg_ls_waldir()").Scan(&logBytes)
	if connect.SQLState(err) != "" { // only members of pg_monitor may list the files
		err = nil
	}
	return StatedDisk{
		FreeBytes:      max(0, s.Target.LiveDiskBytes-databaseBytes-logBytes+s.Target.FreedBytes),
		LogGrowthBytes: max(0, maxLogBytes-logBytes),
	}, err
}

// LiveSpace is what the configuration knows about the storage of the live server.
type LiveSpace struct {
	Read      SpaceReader // nil without a provider
	DiskBytes int64       // 0 without disk_size
}

func (l LiveSpace) readRoom(ctx context.Context, conn *pgx.Conn, isLiveServer bool) (Room, error) {
	s := &Server{Conn: conn, Target: restore.Target{ReadLiveSpace: l.Read, LiveDiskBytes: l.DiskBytes}}
	if err := s.checkPrimaryAndReadRights(ctx); err != nil {
		return Room{}, err
	}
	return s.ReadRoom(ctx, isLiveServer)
}

// DescribeShortage returns a sentence if the live server probably lacks the room for more bytes, and otherwise "".
func (l LiveSpace) DescribeShortage(ctx context.Context, conn *pgx.Conn, subject string, bytes int64) (string, error) {
	room, err := l.readRoom(ctx, conn, true)
	if found, reason := room.CheckSpace(subject, bytes); err == nil && found >= ProbableShortage {
		return reason, nil
	}
	return "", err
}

// CheckRoomForCopy returns an *ops.Error if the server of conn may lack the room for the tables of a rehearsal.
func (l LiveSpace) CheckRoomForCopy(ctx context.Context, conn *pgx.Conn, isLiveServer bool, bytes int64) error {
	room, err := l.readRoom(ctx, conn, isLiveServer)
	if err != nil {
		return err
	}
	found, reason := room.CheckSpace("The copy", bytes)
	if found >= ProbableShortage || found == possibleShortage && bytes > MaxUnseenDiskBytes {
		return &ops.Error{Message: reason}
	}
	return nil
}

// HasAmpleRoom reports whether the live server is known to have room for twice the bytes, because its write-ahead log
// gets them too.
func (l LiveSpace) HasAmpleRoom(ctx context.Context, conn *pgx.Conn, bytes int64) (bool, error) {
	room, err := l.readRoom(ctx, conn, true)
	found, _ := room.CheckSpace("", 2*bytes)
	return err == nil && found == NoShortage, err
}

func chooseLessSpace(a, b int64) int64 {
	if a == UnknownSpace || b == UnknownSpace {
		return max(a, b)
	}
	return min(a, b)
}

// shortage says how certain it is that a database does not fit.
type shortage int

const (
	NoShortage       shortage = iota
	possibleShortage          // dbbot does not know that it fits
	ProbableShortage          // it exceeds a limit that dbbot assumes, or that the team has stated
	CertainShortage
)

// CheckSpace returns the shortage for a database of this size, and a sentence about it that begins with subject.
func (r Room) CheckSpace(subject string, size int64) (shortage, string) {
	needed := addMargin(size)
	beginning := subject + " needs about " + ops.Bytes(needed).String()
	switch {
	case r.FreeBytes != UnknownSpace && r.FreeBytes < needed:
		return CertainShortage, beginning + ", and the server has " + ops.Bytes(r.FreeBytes).String() + " left."
	case r.FreePlanBytes != UnknownSpace && r.FreePlanBytes < needed:
		return ProbableShortage, beginning + ", which would exceed the 500 MB of Supabase's free plan. " +
			"A free project then becomes read-only. On a paid plan, set provider, so that dbbot sees the disk."
	case r.StatedDisk != nil:
		return r.StatedDisk.checkSpace(beginning, size)
	case r.isUnknown():
		return possibleShortage, beginning + " on the live server, and dbbot cannot see its free space. " +
			"A full disk stops the database. Check it first, or set disk_size."
	}
	return NoShortage, ""
}

func (r Room) isUnknown() bool {
	return r.IsLiveServer && r.FreeBytes == UnknownSpace && r.FreePlanBytes == UnknownSpace && r.StatedDisk == nil
}

// checkSpace allows for the write-ahead log, to which a restore writes its data too.
func (s StatedDisk) checkSpace(beginning string, size int64) (shortage, string) {
	needed := addMargin(size)
	switch left := max(0, s.FreeBytes-min(s.LogGrowthBytes, size)); {
	case left < needed:
		return ProbableShortage, beginning + ", and by disk_size, the server has " + ops.Bytes(left).String() + " left."
	case s.FreeBytes-s.LogGrowthBytes < needed:
		return possibleShortage, beginning + ". By disk_size, that fits only while the write-ahead log stays small."
	}
	return NoShortage, ""
}

// addMargin adds space for temporary files, and for what the application writes meanwhile.
func addMargin(size int64) int64 { return size + size/5 }

// DescribeShortageForVerification returns the reason with its fix, or "" if a test restore may run. Nobody has asked
// for that restore, so the live server needs known room, however small the database is.
func (r Room) DescribeShortageForVerification(size int64) string {
	const subject = "A test restore"
	if r.isUnknown() {
		return subject + " needs about " + ops.Bytes(addMargin(size)).String() + " on the live server, " +
			"whose free space dbbot cannot see. " +
			"Set disk_size to the size of its disk, or restore_url to another server."
	}

	if found, reason := r.CheckSpace(subject, size); found != NoShortage {
		return reason + " To restore it for a verification, set restore_url to another server."
	}
	return ""
}

func (r Room) IsShortOf(size int64) bool {
	found, _ := r.CheckSpace("", size)
	return found >= ProbableShortage
}
