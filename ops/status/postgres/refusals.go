package postgres

import (
	"encoding/json"
	"hash/fnv"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"
)

// reportsQueryIDsSQL is the condition that every successful statement of the session a has an id in pg_stat_activity.
// Before the minor releases of November 2024, statements with parameters could lack it.
const reportsQueryIDsSQL = `(current_setting('compute_query_id') <> 'off'
      AND NOT current_setting('server_version_num')::int
        <@ '{[0,140014), [150000,150009), [160000,160005), [170000,170001)}'::int4multirange
      AND NOT EXISTS (SELECT FROM pg_db_role_setting s, unnest(s.setconfig) setting
        WHERE s.setrole IN (0, a.usesysid) AND s.setdatabase IN (0, a.datid)
          AND setting ~* '^compute_query_id=(off|false|no|0)$'))`

// The values are dbbot's own choice.
const (
	// Refusals count if minRefusingReads of the last comparedReads have one.
	comparedReads    = 5
	minRefusingReads = 3

	// refusedTextTTL is how long a text is not new after its last refusal, such as that of a broken exporter.
	refusedTextTTL  = time.Hour
	maxRefusedTexts = 1000
)

// Refusal is the last statement of a session, which PostgreSQL has refused before it planned it.
type Refusal struct {
	Name      string // "SELECT … FROM users"
	TextHash  int64  // of the text without its values
	StartedAt time.Time
	IsAborted bool // its session is still in a transaction that has failed
}

// UnmarshalJSON keeps nothing of the text but a name. The text may have wrong quotes, so any word after its first value
// may be a part of a value.
func (r *Refusal) UnmarshalJSON(data []byte) error {
	var sent struct {
		Query     NormalizedSQL `json:"query"`
		StartedAt time.Time     `json:"started"`
		IsAborted bool          `json:"aborted"`
	}
	if err := json.Unmarshal(data, &sent); err != nil {
		return err
	}

	hash := fnv.New64a()
	hash.Write([]byte(sent.Query))
	*r = Refusal{
		Name:      nameRefusedStatement(sent.Query),
		TextHash:  int64(hash.Sum64()),
		StartedAt: sent.StartedAt,
		IsAborted: sent.IsAborted,
	}
	return nil
}

var leadingWord = lazyregexp.New(`^[A-Za-z]*`)

func nameRefusedStatement(query NormalizedSQL) string {
	beforeValues, _, _ := strings.Cut(string(query), "?")
	if name, hasTable := NormalizedSQL(beforeValues).nameCommandAndTable(); hasTable {
		return name
	}
	return strings.ToUpper(leadingWord.FindString(beforeValues)) + " …"
}

// Refusals are what the last reads have seen of refused statements.
type Refusals struct {
	Latest    []Refusal // one for each text, the newest first
	ReadCount int       // how many of the last reads have seen one
	Since     time.Time // of the first read with one of these texts, which may be long ago
}

// AreFrequent reports whether the refusals are more than a mistake of a moment.
func (r Refusals) AreFrequent() bool { return r.ReadCount >= minRefusingReads }

// refusalHistory tells new refused texts from those that an application or a tool has long been sending.
type refusalHistory struct {
	readCount int
	reads     []timedValue[[]Refusal] // the last ones
	texts     map[int64]*refusedText  // by hash
}

type refusedText struct {
	firstRead, lastRead int
	firstSeenAt         time.Time
	lastSeenAt          time.Time
	hasStoppedStatement bool
}

// record takes the time of the previous read by the server's clock. It is zero for the first read.
func (rh *refusalHistory) record(refusals []Refusal, previousReadAt, now time.Time) {
	rh.readCount++
	rh.forgetTexts(now)

	refusals = ops.Filter(refusals, func(r Refusal) bool { return r.StartedAt.After(previousReadAt) })
	for _, refusal := range refusals {
		text, isKnown := rh.texts[refusal.TextHash]
		if !isKnown {
			text = &refusedText{firstRead: rh.readCount, firstSeenAt: now}
			rh.texts[refusal.TextHash] = text
		}
		text.lastRead = rh.readCount
		text.lastSeenAt = now
	}

	rh.reads = keepLast(append(rh.reads, timedValue[[]Refusal]{refusals, now}), comparedReads)
}

// forgetTexts soon forgets the texts of an outage, because a second try of the same release must be found again.
func (rh *refusalHistory) forgetTexts(now time.Time) {
	if rh.texts == nil || len(rh.texts) > maxRefusedTexts {
		rh.texts = map[int64]*refusedText{}
	}

	maps.DeleteFunc(rh.texts, func(_ int64, text *refusedText) bool {
		isOutageOver := text.hasStoppedStatement && rh.readCount-text.lastRead > minRefusingReads
		return isOutageOver || now.Sub(text.lastSeenAt) > refusedTextTTL
	})
}

func (rh *refusalHistory) findAll() Refusals {
	return rh.findMatching(func(Refusal) bool { return true })
}

// findNew returns the refusals whose texts appeared when a statement stopped. The read before stoppedRead counts too,
// because its period had both the last successes and the first refusals.
func (rh *refusalHistory) findNew(stoppedRead int) Refusals {
	refusals := rh.findMatching(func(r Refusal) bool {
		text, isKnown := rh.texts[r.TextHash]
		return isKnown && text.firstRead >= stoppedRead-1 && text.firstRead < stoppedRead+comparedReads
	})

	if refusals.AreFrequent() {
		for _, refusal := range refusals.Latest {
			rh.texts[refusal.TextHash].hasStoppedStatement = true
		}
	}
	return refusals
}

func (rh *refusalHistory) findMatching(isWanted func(Refusal) bool) (found Refusals) {
	for _, read := range slices.Backward(rh.reads) {
		refusals := ops.Filter(read.value, isWanted)
		if len(refusals) > 0 {
			found.ReadCount++
			found.Since = read.readAt
		}

		for _, refusal := range refusals {
			if !slices.ContainsFunc(found.Latest, func(r Refusal) bool { return r.TextHash == refusal.TextHash }) {
				found.Latest = append(found.Latest, refusal)
			}
		}
	}

	for _, refusal := range found.Latest {
		if text, isKnown := rh.texts[refusal.TextHash]; isKnown && text.firstSeenAt.Before(found.Since) {
			found.Since = text.firstSeenAt
		}
	}
	return found
}
