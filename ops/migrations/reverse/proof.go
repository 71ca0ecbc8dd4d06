package reverse

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/catalog/ownership"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/rows/saved"
)

// ErrFileFailed is a cause of the error if the file itself has failed in a proof.
var ErrFileFailed = errors.New("the file failed")

// ProveOnRows runs a file and its reverse in a copy with rows, compares the rows, and rolls all that back. It returns
// a reverse that also saves the tables which the file's triggers and foreign keys write. settingsSQL gives the session
// the settings of a file. The message of an *ops.Error says why there is no reverse.
func ProveOnRows(ctx context.Context, conn *pgx.Conn, settingsSQL string, file File, r *Reverse) (*Reverse, error) {
	file = r.withReplacedColumns(file).withWritesOfCode()
	resetSQL := "RESET ROLE; RESET ALL; " + settingsSQL
	p := &proof{conn: conn, resetSQL: resetSQL, file: readWrites(file), reverse: r.clone()}
	if err := p.runAndRollBack(ctx, p.followStatements); err != nil {
		return nil, err
	}

	const maxAttempts = 3 // the first ones find further tables that need a copy
	for attempt := 1; ; attempt++ {
		p.reverse.completeTables(file)
		err := p.runAndRollBack(ctx, p.compareRows)
		unsaved, hasUnsaved := errors.AsType[*unsavedWriteError](err)
		if !hasUnsaved || attempt == maxAttempts {
			return p.reverse, err
		}

		for _, name := range unsaved.tables {
			if err := p.saveTable(name, byCopy); err != nil {
				return nil, err
			}
		}
	}
}

type proof struct {
	conn     *pgx.Conn
	resetSQL string
	file     fileWrites
	reverse  *Reverse

	nextStatement int // of the file
}

func (p *proof) runAndRollBack(ctx context.Context, work func(context.Context) error) error {
	p.nextStatement = 0
	err := connect.ExecScript(ctx, p.conn, "BEGIN", p.resetSQL, "CREATE SCHEMA IF NOT EXISTS "+ownership.RecordSchema)
	if err == nil {
		err = work(ctx)
	}
	return cmp.Or(err, connect.ExecScript(ctx, p.conn, "ROLLBACK"))
}

// runUntil runs the statements of the file that precede an index, and then some others.
func (p *proof) runUntil(ctx context.Context, end int, more ...string) error {
	var statements []string
	for _, statement := range p.file.Script.Statements[p.nextStatement:end] {
		if statement.Node.GetTransactionStmt() == nil {
			statements = append(statements, statement.Text+"\n") // it may end with a comment
		}
	}
	p.nextStatement = end

	if err := connect.ExecScript(ctx, p.conn, append(statements, more...)...); err != nil {
		return newFileFailure(err)
	}
	return nil
}

func newFileFailure(err error) error {
	return &ops.Error{Message: "It failed on a copy of the rows.", Cause: fmt.Errorf("%w: %w", ErrFileFailed, err)}
}

// clone returns a reverse whose fields a run may set.
func (r *Reverse) clone() *Reverse {
	cloned := *r
	cloned.Tables = slices.Clone(r.Tables)
	cloned.Sequences = slices.Clone(r.Sequences)
	cloned.Additions = slices.Clone(r.Additions)
	return &cloned
}

// compareRows saves as the real run does.
func (p *proof) compareRows(ctx context.Context) error {
	r := p.reverse.clone()
	if p.file.IsSampled {
		if err := p.omitForeignKeys(ctx, r); err != nil {
			return err
		}
	}

	if err := r.checkTables(ctx, connect.Reader{Conn: p.conn}); err != nil {
		return err
	}
	if r.checkCopiedBytes(r.listCopiedTables()) != nil { // the proof has found further tables
		r.chooseSources()
		r.Space.MaxBytes = max(r.Space.MaxBytes, saved.MaxUndoBytes)
	}

	s := &saver{Reverse: r, table: saved.NewMigrationUndoTable(0, time.Now(), 0)}
	checksumsSQL := append([]string{connect.TransactionSettingsSQL(textSettings)}, r.listChecksumQueries()...)
	before, err := queryScript(ctx, p.conn, checksumsSQL)
	if err != nil {
		return err
	}
	if err := p.runAndSave(ctx, s); err != nil {
		return err
	}

	reverseSQL := r.formatWithRows(r.describeRows(Choices{}))
	if err := connect.ExecScript(ctx, p.conn, p.resetSQL, reverseSQL, runDeferredSQL); err != nil {
		return &ops.Error{Message: "Its reverse failed on a copy of the rows.", Cause: err}
	}
	after, err := queryScript(ctx, p.conn, checksumsSQL)
	for i, t := range r.Tables {
		if name := fmt.Sprint("checksum_", i); err == nil && before[name] != after[name] {
			return newReason("Its reverse did not return the values of %s in the rehearsal.", t.Name.Describe())
		}
	}
	return err
}

// omitForeignKeysSQL takes the names of the written tables. A check keeps the name of each key, which the file may use.
const omitForeignKeysSQL = `DO $$ DECLARE f record; written regclass[] := %s; BEGIN
	FOR f IN SELECT conrelid::regclass AS child, conname, (SELECT string_agg(quote_ident(attname), ', ')
			FROM pg_attribute WHERE attrelid = conrelid AND attnum = ANY (conkey)) AS columns
		FROM pg_constraint WHERE contype = 'f' AND conparentid = 0 AND conrelid = ANY (written)
			AND NOT (convalidated AND confrelid = ANY (written))
	LOOP
		EXECUTE format('ALTER TABLE %%s DROP CONSTRAINT %%I, ADD CONSTRAINT %%2$I CHECK (num_nulls(%%s) >= 0)',
			f.child, f.conname, f.columns);
	END LOOP; END $$`

// omitForeignKeys is for a copy that lacks parents of its rows. The proof on the schema has covered those keys.
func (p *proof) omitForeignKeys(ctx context.Context, r *Reverse) error {
	r.Last = ops.Filter(r.Last, func(sql string) bool {
		return !addsForeignKey(sql) && !strings.HasPrefix(sql, "COMMENT ON CONSTRAINT ")
	})
	for i, t := range r.Tables {
		r.Tables[i].ForeignKeys = ops.Filter(t.ForeignKeys, func(key saved.ForeignKey) bool { return !key.ReturnsLast })
	}

	written := slices.Concat(ops.Map(r.Tables, getName), r.FilledTables)
	arraySQL := "ARRAY[" + joinMapped(written, ", ", saved.TableName.FormatLiteral) + "]::text[]"
	return connect.ExecScript(ctx, p.conn, fmt.Sprintf(omitForeignKeysSQL, arraySQL))
}

func (p *proof) runAndSave(ctx context.Context, s *saver) error {
	for _, work := range s.listWork(ctx, p.conn) {
		if err := work.Run(func(string) {}); err != nil {
			return err
		}
	}
	if err := s.begin(ctx, p.conn); err != nil {
		return err
	}
	if err := p.runUntil(ctx, 0, p.resetSQL); err != nil {
		return err
	}

	for _, i := range s.ListWatchedStatements() {
		if err := p.runAndSaveStatement(ctx, s, i); err != nil {
			return err
		}
	}

	if err := p.runUntil(ctx, len(p.file.Script.Statements), runDeferredSQL, p.resetSQL); err != nil {
		return err
	}
	if err := s.finish(ctx, p.conn); err != nil {
		return err
	}
	return s.summarize(ctx, p.conn)
}

func (p *proof) runAndSaveStatement(ctx context.Context, s *saver, i int) error {
	if err := p.runUntil(ctx, i); err != nil {
		return err
	}
	if s.copiesBefore(i) {
		if err := cmp.Or(s.copyTables(ctx, p.conn), p.runUntil(ctx, i, p.resetSQL)); err != nil {
			return err
		}
	}
	if !slices.Contains(s.SavedStatements, i) {
		return nil
	}

	err := s.saveStatement(ctx, p.conn, p.file.Script.Statements[i])
	if connect.SQLState(err) != "" {
		return newFileFailure(err)
	}
	if err != nil { // the counters then name the tables that need a copy
		p.reverse.stopSavingStatement(i)
		s.found = nil
	}

	if err := p.runUntil(ctx, i+1); err != nil {
		return err
	}
	return s.countSavedWrites(ctx, p.conn)
}

func (r *Reverse) stopSavingStatement(statement int) {
	r.SavedStatements = ops.Filter(r.SavedStatements, func(i int) bool { return i != statement })
}

// runDeferredSQL runs the triggers and checks that would otherwise wait for the commit.
const runDeferredSQL = "SET CONSTRAINTS ALL IMMEDIATE"

func (r *Reverse) listChecksumQueries() (queries []string) {
	const checksumSQL = "SELECT (count(*), sum(hashtextextended(ROW(%s)::text, 0))) AS checksum_%d FROM ONLY %s t"
	for i, t := range r.Tables {
		columns := joinMapped(t.Columns, ", ", func(c saved.Column) string { return "t." + c.Name })
		queries = append(queries, fmt.Sprintf(checksumSQL, columns, i, t.Name))
	}
	return queries
}
