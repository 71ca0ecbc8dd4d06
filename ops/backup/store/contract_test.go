package store

import (
	"testing"

	"github.com/dbbot/dbbot/ops/backup"
)

// Fixture is an empty store with access to its internals.
type Fixture struct {
	Store backup.Store
	// Reopen opens the same store again, as another process would.
	Reopen func() backup.Store
	// PartSize is larger than the amount of data that the store sends at once.
	PartSize int64
	// AbandonUpload leaves the remains of a process that is killed while it writes name. Nil if the provider removes such
	// remains.
	AbandonUpload func(t testing.TB, name string)
	// CountUnfinished counts the remains of incomplete files. Nil if they are invisible.
	CountUnfinished func(t testing.TB) int
}

// runContract runs the conformance suite. open must return a new, empty store for each call.
func runContract(t *testing.T, open func(t *testing.T) Fixture) {
	for _, c := range contract {
		t.Run(c.name, func(t *testing.T) {
			f := open(t)
			t.Cleanup(func() {
				if err := f.Store.Close(); err != nil {
					t.Errorf("Close = %v, want no error", err)
				}
			})
			c.check(t, f)
		})
	}
}

// contractClause is one rule of the contract.
type contractClause struct {
	name  string
	check func(t testing.TB, f Fixture)
}

var contract = []contractClause{
	{"Get returns what Put stored", checkRoundTrip},
	{"Put streams several parts of unknown size", checkMultipartStream},
	{"a wrong size estimate is no limit", checkWrongEstimates},
	{"a file is invisible until it is complete", checkAtomicPut},
	{"another process sees stored files", checkVisibleAfterReopen},
	{"a reader that fails leaves nothing", checkEarlyReaderError},
	{"a reader that fails in its second part leaves nothing", checkLateReaderError},
	{"a truncated stream leaves nothing", checkTruncatedStream},
	{"a cancelled write leaves nothing", checkCancelledPut},
	{"a cancelled write whose reader ends with EOF leaves nothing", checkCancelledPutWithEOF},
	{"a write with a cancelled context leaves nothing", checkPutAfterCancel},
	{"a failed overwrite keeps the old content", checkFailedOverwrite},
	{"Put replaces an existing file", checkOverwrite},
	{"the ETag changes with the content", checkETagChanges},
	{"Get of a missing file returns ErrMissing", checkMissingFile},
	{"List filters by prefix", checkListByPrefix},
	{"listing is complete and in order", checkLongList},
	{"Delete removes one file and ignores missing ones", checkDelete},
	{"only old unfinished uploads are removed", checkUnfinishedUploadRemoval},
	{"concurrent writes of different files succeed", checkConcurrentWrites},
	{"one of several concurrent writers wins", checkConcurrentOverwrites},
	{"invalid names are rejected", checkNameValidation},
	{"reading ends with its context", checkCancelledRead},
	{"the location has no credentials", checkLocation},
}
