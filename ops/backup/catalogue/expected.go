package catalogue

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
)

func formatExpectedChangesPath(database string) string {
	return database + "/" + backup.ExpectedChangesFile
}

// addExpectedChanges gives each backup the answers about its database. A file that cannot be used counts as empty,
// which causes more alarms and never fewer.
func (c *Catalogue) addExpectedChanges(
	ctx context.Context, backups []backup.Backup, objects []backup.Object,
) (faults []string, _ error) {
	byPath := map[string][]*backup.Backup{}
	for i := range backups {
		path := formatExpectedChangesPath(backups[i].ID.Database())
		byPath[path] = append(byPath[path], &backups[i])
	}

	for _, object := range objects {
		if byPath[object.Name] == nil {
			continue
		}

		expected, fault, err := readObject[backup.ExpectedChanges](ctx, c, object, false)
		switch {
		case err != nil:
			return nil, err
		case fault != "":
			faults = append(faults, fmt.Sprintf("The file %s cannot be read: %s.", object.Name, fault))
		case expected != nil && expected.Format == backup.ExpectedChangesFormat:
			for _, b := range byPath[object.Name] {
				b.Expected = *expected
			}
		}
	}
	return faults, nil
}

// UpdateExpectedChanges changes the answers about a database. It replaces a damaged file.
func (c *Catalogue) UpdateExpectedChanges(
	ctx context.Context, database string, update func(*backup.ExpectedChanges),
) error {
	c.expectedMu.Lock()
	defer c.expectedMu.Unlock()

	path := formatExpectedChangesPath(database)
	data, err := c.fetchSmallObject(ctx, backup.Object{Name: path})
	if err != nil && !errors.Is(err, backup.ErrMissing) {
		return err
	}

	var expected backup.ExpectedChanges
	err = json.Unmarshal(data, &expected)
	if expected.Format > backup.ExpectedChangesFormat {
		return &ops.Error{Message: "A newer version of dbbot wrote the file " + path + ".", Hint: "Upgrade dbbot."}
	}
	if err != nil {
		expected = backup.ExpectedChanges{}
	}

	expected.Format = backup.ExpectedChangesFormat
	update(&expected)
	return c.putJSON(ctx, path, expected)
}
