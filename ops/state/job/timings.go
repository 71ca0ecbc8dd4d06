package job

import "time"

// timings has the intervals and timeouts of the queue. Tests use shorter ones.  leaseTTL and absentTimeout keep two
// workers from running the same request at once. A worker trusts its lock for leaseTTL after the last renewal, and then
// cancels its runs. Other workers take a run over when they have found the lock free for absentTimeout. Because
// leaseTTL is shorter than absentTimeout, the first worker is told to stop before the second one inspects the run.
type timings struct {
	renewInterval        time.Duration // between two renewals of the lease
	leaseTTL             time.Duration // valid after the last renewal
	absentTimeout        time.Duration // a worker's absence before its runs are taken over
	orphanCheckInterval  time.Duration // between two searches for orphaned work; each instance searches only while work is open
	silentSessionTimeout time.Duration // silence of a worker's session before another worker considers it frozen and ends it
	reportInterval       time.Duration // between two progress reports; Slack allows about one edit a second in a channel
	startTimeout         time.Duration // from a check to the recorded start, and again until the run begins; after that the check is outdated
	homeRefreshInterval  time.Duration // between two redrawings of the home tabs

	// A request ends if its checks fail for this time. People can press Retry, but nobody watches a scheduled backup.
	uncheckedTimeout       time.Duration
	uncheckedBackupTimeout time.Duration

	// When the program ends, a cancelled run has cancelTimeout to stop, and its result must be recorded within
	// recordTimeout. Another worker inspects runs that take longer.
	cancelTimeout time.Duration
	recordTimeout time.Duration
}

var defaultTimings = timings{
	renewInterval: 4 * time.Second, leaseTTL: 8500 * time.Millisecond, absentTimeout: 9 * time.Second,
	orphanCheckInterval: time.Second, silentSessionTimeout: 13 * time.Second, reportInterval: 2 * time.Second,
	startTimeout: 15 * time.Second, homeRefreshInterval: 2 * time.Second,
	uncheckedTimeout: 30 * time.Second, uncheckedBackupTimeout: 30 * time.Minute,
	cancelTimeout: 8 * time.Second, recordTimeout: 4 * time.Second,
}

const (
	// updateTimeout limits one attempt to update a request: a short transaction that may wait for locks on the same
	// rows.
	updateTimeout = 5 * time.Second
	// The delay between attempts to update a request doubles from minRetryDelay to maxRetryDelay while the state
	// database is unavailable.
	minRetryDelay = 100 * time.Millisecond
	maxRetryDelay = 5 * time.Second
	// The delay between attempts to check a request doubles from minRecheckDelay to maxRecheckDelay.
	minRecheckDelay = time.Second
	maxRecheckDelay = 5 * time.Second
	// checkTimeout limits one check of people, policy and a new plan. The first plan had the same time.
	checkTimeout = 5 * time.Minute
	// inspectTimeout leaves time to record the result within thirty seconds after a crash, as dbbot promises.
	inspectTimeout = 10 * time.Second
	// runTimeout ends runs that would never end. A restore of a terabyte takes hours.
	runTimeout = 24 * time.Hour
	// taskTimeout limits one attempt of all other work.
	taskTimeout = time.Minute

	// When the program ends, the messages about the last results must be sent within drainTimeout, and all other tasks
	// must end within exitTimeout.
	drainTimeout = 3 * time.Second
	exitTimeout  = 4 * time.Second

	maxParallelRuns        = 24
	maxParallelSessionEnds = 8
	maxParallelMessages    = 16
	maxParallelShortTasks  = 16

	// otherInstanceDelay is how long an instance waits before it starts a task that another instance starts at once.
	otherInstanceDelay = 50 * time.Millisecond
)
