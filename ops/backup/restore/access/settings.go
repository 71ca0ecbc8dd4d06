package access

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/jackc/pgerrcode"
	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/restore"
	"github.com/dbbot/dbbot/ops/backup/restore/dbserver"
	"github.com/dbbot/dbbot/ops/pg/connect"
)

// librarySettings name the libraries that each session loads. If one of them is missing, nobody can connect.
var librarySettings = []string{"session_preload_libraries", "local_preload_libraries"}

// listSettings have a list of names as their value. If the whole list was quoted, it would be one name.
var listSettings = append([]string{"search_path", "temp_tablespaces"}, librarySettings...)

// hinderingSettings are settings of a database that do not affect its values, but could prevent a restore.
var hinderingSettings = []string{"role", "default_transaction_isolation", "default_transaction_read_only", "temp_file_limit"}

// memorySettings suit the live server, and could use up the memory of a temporary one.
var memorySettings = []string{
	"work_mem", "maintenance_work_mem", "hash_mem_multiplier", "temp_buffers", "jit",
	"max_parallel_maintenance_workers", "max_parallel_workers_per_gather",
}

// ApplySourceSettings applies the settings with which the rows were written, before the first row arrives, like
// pg_restore -C. It sets them for dbbot's role in this database, which has priority over all other levels.
// ApplyProperties removes them.
func ApplySourceSettings(ctx context.Context, s *dbserver.Scratch, b backup.Backup) error {
	settings := append([]string{`search_path="$user", public`}, b.Settings...)
	for _, role := range slices.Sorted(maps.Keys(b.RoleSettings)) {
		for _, setting := range b.RoleSettings[role] {
			name, _, _ := strings.Cut(setting, "=")
			isOwnRole := role == s.Role
			isSet := slices.ContainsFunc(settings, func(text string) bool { return strings.HasPrefix(text, name+"=") })
			// A generated column may need a custom setting ("app.tenant") that only the application's role has.
			isMissingCustom := strings.Contains(name, ".") && !isSet
			if isOwnRole || isMissingCustom {
				settings = append(settings, setting)
			}
		}
	}
	settings = append(settings, "array_nulls=on") // COPY must read NULL in arrays as it was written
	if b.MonetaryLocale != "" {
		settings = append(settings, "lc_monetary="+b.MonetaryLocale)
	}
	if s.IsSuperuser && s.Major >= 17 {
		settings = append(settings, "event_triggers=off")
	}
	for _, setting := range settings {
		name, _, _ := strings.Cut(setting, "=")
		name = strings.ToLower(name)
		needsTooMuchMemory := s.Target.IsTemporary() && slices.Contains(memorySettings, name)
		if needsTooMuchMemory || slices.Contains(hinderingSettings, name) {
			continue
		}
		setting, _ = omitMissingLibraries(ctx, s, setting)
		if setting == "" {
			continue
		}
		sql, _ := BuildSetSQL("ROLE CURRENT_USER IN DATABASE "+connect.QuoteIdent(s.Name), setting)
		err := s.Exec(ctx, dbserver.QueryTimeout, sql)
		if err != nil && connect.SQLState(err) == "" { // ApplyProperties reports the settings that PostgreSQL rejects
			return dbserver.ExplainServerError(err)
		}
	}
	return nil
}

// omitMissingLibraries removes the libraries that this server cannot load from a setting, and returns their names.
// remaining is empty if no library is left.
func omitMissingLibraries(
	ctx context.Context, s *dbserver.Scratch, setting string,
) (remaining string, missing []string) {
	name, value, _ := strings.Cut(setting, "=")
	if !slices.Contains(librarySettings, strings.ToLower(name)) {
		return setting, nil
	}
	conn, err := s.OpenSession(ctx, s.Conn.Config().Database)
	if err != nil { // the next use of the database will report the error
		return setting, nil
	}
	defer connect.Close(conn)
	var libraries []string
	for library := range strings.SplitSeq(value, ",") {
		library = strings.TrimSpace(library)
		_, err := conn.Exec(ctx, "LOAD "+ops.QuoteLiteral(strings.Trim(library, `"`)))
		if code := connect.SQLState(err); code != "" && code != pgerrcode.InsufficientPrivilege {
			missing = append(missing, library)
		} else if library != "" {
			libraries = append(libraries, library)
		}
	}
	if len(libraries) == 0 {
		return "", missing
	}
	return name + "=" + strings.Join(libraries, ", "), missing
}

// BuildSetSQL returns a statement that sets a setting for subject, which is the object of ALTER ("DATABASE shop").
// manualSQL is a simpler statement for people; empty: sql is simple enough.
func BuildSetSQL(subject, setting string) (sql, manualSQL string) {
	name, value, _ := strings.Cut(setting, "=")
	alter := "ALTER " + subject + " SET " + pgx.Identifier(strings.Split(name, ".")).Sanitize() // the setting of an extension has a dot
	if !slices.Contains(listSettings, strings.ToLower(name)) {
		return alter + " TO " + ops.QuoteLiteral(value), ""
	}
	setSQL := "SELECT set_config(" + ops.QuoteLiteral(name) + ", " + ops.QuoteLiteral(value) + ", true); " + alter + " FROM CURRENT"
	return setSQL, alter + " TO " + value
}

// applySettings applies the settings of the database, or of a role in it. It returns those that are not set completely.
func applySettings(
	ctx context.Context, s *dbserver.Scratch, role string, settings []string,
) (incomplete []backup.IncompleteObject) {
	scope, finalScope := SettingScope{Database: s.Name, Role: role}, SettingScope{Database: s.Target.Name, Role: role}
	for _, setting := range settings {
		var failure error
		remaining, missing := omitMissingLibraries(ctx, s, setting)
		if remaining != "" {
			sql, _ := BuildSetSQL(scope.SubjectSQL(), remaining)
			failure = s.Exec(ctx, dbserver.QueryTimeout, sql)
		}
		if failure == nil && len(missing) == 0 || !scope.isCompared(SettingKey(setting), s.Target.IsCopy()) {
			continue
		}

		name, _, _ := strings.Cut(setting, "=")
		sql, manualSQL := BuildSetSQL(finalScope.SubjectSQL(), setting)
		object := restore.NewIncompleteObject(scope.Describe(name), stateNotSet, cmp.Or(manualSQL, sql)+";", failure)
		if failure == nil {
			object.State = "set without " + ops.Printable(strings.Join(missing, ", "), restore.MaxMessageLength)
			object.Why = "this server lacks it, so nobody could connect. Install it first"
		}
		incomplete = append(incomplete, object)
	}
	return incomplete
}
