package rehearse

import (
	"strconv"

	"github.com/jackc/pgerrcode"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/dbbot/dbbot/ops/lazyregexp"
	"github.com/dbbot/dbbot/ops/pg/scratchserver"
)

// chooseMaintenanceBytes returns the maintenance_work_mem for the files, because some indexes fail with too little.
// A separate server keeps its own, because dbbot does not know how much memory it has.
func (s *scratchCopy) chooseMaintenanceBytes() (bytes int64, isCopied bool) {
	if s.server.place == TemporaryServer {
		return min(s.job.real.maintenanceBytes, scratchserver.MaxMaintenanceBytes), true
	}
	return s.job.real.maintenanceBytes, s.server.place == LiveServer
}

// memoryShortage matches the error of pgvector's ivfflat, which is always in English.
var memoryShortage = lazyregexp.New(`^memory required is (\d{1,7}) MB, maintenance_work_mem is \d{1,7} MB$`)

// findRequiredBytes reads how much maintenance_work_mem a failed statement needed.
func findRequiredBytes(e *pgconn.PgError) (bytes int64, isShortage bool) {
	if e == nil || e.Code != pgerrcode.ProgramLimitExceeded {
		return 0, false
	}
	found := memoryShortage.FindStringSubmatch(e.Message)
	if found == nil {
		return 0, false
	}

	megabytes, err := strconv.ParseInt(found[1], 10, 64)
	return megabytes << 20, err == nil
}

// isAtOwnMemoryLimit reports whether a statement has lacked memory that the real database would give it.
func (s *scratchCopy) isAtOwnMemoryLimit(f *Failure) bool {
	required, isShortage := findRequiredBytes(f.serverError)
	given, isCopied := s.chooseMaintenanceBytes()
	hadRealSetting := isCopied && given == s.job.real.maintenanceBytes
	return isShortage && !hadRealSetting && required <= s.job.real.maintenanceBytes
}
