package fetch

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/inventory"
	"github.com/dbbot/dbbot/ops/backup/workdir"
	"github.com/dbbot/dbbot/ops/pg/archive"
)

// DecodeText converts a text of the archive to the encoding of the manifest.
func (a *Archive) DecodeText(text string) string {
	return inventory.DecodeName(text, a.Source.Backup.Server.Encoding)
}

// LocateAllData reads the archive to its end, so that no damage is found while the application waits.
func (a *Archive) LocateAllData() error {
	for {
		_, err := a.FindNextData()
		if errors.Is(err, io.EOF) {
			return a.WaitUntilFetched()
		}
		if err != nil {
			return a.ExplainReadError(err)
		}
	}
}

// ForEachRow calls visit with the values of each row of a table, by column and without NULL, until visit returns an
// error. It does nothing if the archive lacks the table.
func (a *Archive) ForEachRow(ctx context.Context, schema, table string, visit func(map[string]string) error) error {
	entry, exists := ops.Find(a.Entries, func(e *archive.Entry) bool {
		return e.Kind == archive.KindTableData && e.Schema == schema && e.Name == table
	})
	if !exists {
		return nil
	}

	data, closeData, err := a.ReopenData(ctx, entry)
	if err != nil {
		return err
	}
	defer closeData()

	columns := entry.CopiedColumns()
	return a.ReadRows(data, func(rows io.Reader) error {
		lines := bufio.NewScanner(rows)
		lines.Buffer(nil, maxRowBytes)
		for lines.Scan() && lines.Text() != `\.` {
			row := map[string]string{}
			for i, value := range strings.Split(lines.Text(), "\t") {
				if i < len(columns) && value != `\N` {
					row[columns[i]] = copyUnescaper.Replace(value)
				}
			}
			if err := visit(row); err != nil {
				return err
			}
		}
		return lines.Err()
	})
}

// maxRowBytes limits a row in ForEachRow. The metadata of a user may contain a picture.
const maxRowBytes = 64 << 20

// ListCronJobs returns the jobs of pg_cron in the backup. No restore brings them back, because only one database of a
// server can have pg_cron.
func (a *Archive) ListCronJobs(ctx context.Context) (jobs []backup.IncompleteObject, err error) {
	err = a.ForEachRow(ctx, "cron", "job", func(job map[string]string) error {
		jobs = append(jobs, OmittedCronJob(job))
		return nil
	})
	return jobs, err
}

// copyUnescaper reverses the escapes of COPY's text format.
var copyUnescaper = strings.NewReplacer(
	`\\`, `\`, `\t`, "\t", `\n`, "\n", `\r`, "\r", `\b`, "\b", `\f`, "\f", `\v`, "\v",
)

func OmittedCronJob(job map[string]string) backup.IncompleteObject {
	name := cmp.Or(job["jobname"], "number "+job["jobid"])
	return backup.IncompleteObject{
		Object: "pg_cron job " + ops.PrintableName(name), State: "left out",
		RepairSQL: fmt.Sprintf("SELECT cron.schedule_in_database(%s, %s, %s, %s, %s, %t);",
			ops.QuoteLiteral(name), ops.QuoteLiteral(job["schedule"]), ops.QuoteLiteral(job["command"]),
			ops.QuoteLiteral(job["database"]), ops.QuoteLiteral(job["username"]), job["active"] != "f"),
	}
}

func (a *Archive) HasRows(ctx context.Context, e *archive.Entry) (bool, error) {
	data, closeData, err := a.ReopenData(ctx, e)
	if err != nil {
		return false, err
	}
	defer closeData()

	start := make([]byte, len(archive.EndMarker))
	err = a.ReadRows(data, func(rows io.Reader) error {
		_, err := io.ReadFull(rows, start)
		return err
	})
	if err != nil {
		return false, a.ExplainReadError(err)
	}
	return string(start) != archive.EndMarker, nil
}

// ReadArchiveContents also reads an archive in the directory format, which is stored as a tar.
func ReadArchiveContents(in *FileReader) (contents archive.Contents, err error) {
	if in.file.Format != backup.DirectoryFormat {
		return archive.ReadContents(in, nil)
	}

	folder, err := workdir.Create(0)
	if err != nil {
		return contents, err
	}
	defer folder.Remove()
	pipeReader, pipeWriter := io.Pipe()
	go func() { pipeWriter.CloseWithError(tempFolder{folder}.writeAsCustom(in, pipeWriter)) }()
	contents, err = archive.ReadContents(pipeReader, nil)
	_ = pipeReader.Close() // closing a pipe cannot fail
	return contents, err
}
