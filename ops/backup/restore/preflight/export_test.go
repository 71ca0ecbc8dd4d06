package preflight

// The tests in package preflight_test use these private names.

const (
	MaxCountedBytes = maxCountedBytes
	UnknownRows     = unknownRows
)

var (
	CompareTablesWithBackup       = compareTablesWithBackup
	MarkCascadedTables            = markCascadedTables
	CountSmallEstimateLargeTables = countSmallEstimateLargeTables
	EstimateRows                  = estimateRows
)
