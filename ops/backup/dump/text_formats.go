package dump

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops/backup/inventory"
	"github.com/dbbot/dbbot/ops/pg/connect"
)

// textSettings are the settings that change the text of values, and that pg_dump does not set itself. The hashes of
// rows need these values.
var textSettings = map[string]string{
	"timezone": "UTC", "bytea_output": "hex", "quote_all_identifiers": "off", "lc_monetary": monetaryLocale,
}

// monetaryLocale is the locale for amounts of money. Every server has it.
const monetaryLocale = "C"

// textFormats is what dbbot knows about the text of the values in the archive.
type textFormats struct {
	// uncertainTables has the OIDs of tables whose text may differ from that of the hashes. The server hashes them.
	uncertainTables map[uint32]bool
	monetaryLocale  string // empty if it is the database's own
}

// readTextFormats finds out whether pg_dump gets textSettings. A pooler may refuse or ignore them. Then no session
// shows the settings of another one: each keeps those from the time of its start, and the pooler may have changed them.
func readTextFormats(ctx context.Context, tx pgx.Tx) (formats textFormats, _ error) {
	initial, err := readInitialSettings(ctx, tx.Conn())
	if err != nil {
		return formats, err
	}

	if connect.AcceptsStartupSettings(tx.Conn()) && printsMoneyLikeC(initial["lc_monetary"].value) {
		formats.monetaryLocale = monetaryLocale
	}
	if !hasReceivedTextSettings(initial) {
		formats.uncertainTables, err = inventory.FindTablesWithVariableText(ctx, tx)
	}
	return formats, err
}

// initialSetting is a setting as it was at the start of a session.
type initialSetting struct {
	value        string
	isFromClient bool
}

// readInitialSettings reads textSettings in one round trip, inside a transaction. dbbot has set them again after the
// start of the session, and pg_settings shows their first source only after a reset.
func readInitialSettings(ctx context.Context, conn *pgx.Conn) (map[string]initialSetting, error) {
	const format = `SAVEPOINT formats;
		SELECT set_config(name, NULL, true) FROM unnest('{%[1]s}'::text[]) name;
		SELECT lower(name), setting, source FROM pg_settings WHERE lower(name) = ANY ('{%[1]s}');
		ROLLBACK TO SAVEPOINT formats; RELEASE SAVEPOINT formats`
	const settingsResult = 2

	names := strings.Join(slices.Sorted(maps.Keys(textSettings)), ",")
	results, err := conn.PgConn().Exec(ctx, fmt.Sprintf(format, names)).ReadAll()
	if err != nil {
		return nil, err
	}

	settings := map[string]initialSetting{}
	for _, row := range results[settingsResult].Rows {
		name, value, source := string(row[0]), string(row[1]), string(row[2])
		settings[name] = initialSetting{value: value, isFromClient: source == "client"}
	}
	return settings, nil
}

func hasReceivedTextSettings(initial map[string]initialSetting) bool {
	for name, value := range textSettings {
		if initial[name] != (initialSetting{value: value, isFromClient: true}) {
			return false
		}
	}
	return true
}

func printsMoneyLikeC(locale string) bool {
	withoutEncoding, _, _ := strings.Cut(locale, ".")
	return slices.Contains([]string{"C", "POSIX", "en_US"}, withoutEncoding)
}
