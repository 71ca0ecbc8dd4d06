package inplace

import (
	"context"
	"strings"

	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/restore"
	"github.com/dbbot/dbbot/ops/backup/restore/access"
	"github.com/dbbot/dbbot/ops/backup/restore/fetch"
	"github.com/dbbot/dbbot/ops/backup/roles"
	"github.com/dbbot/dbbot/ops/pg/catalog/ownership"
)

// roleSettingsSQL returns each role with the settings that it has in all databases.
const roleSettingsSQL = `SELECT jsonb_object_agg(rolname, coalesce(setconfig, '{}'))
	FROM pg_roles r LEFT JOIN pg_db_role_setting ON setrole = r.oid AND setdatabase = 0`

// reportRoleSettings names the settings that the roles of a new project lack, such as `pgrst.db_pre_request`. No
// restore changes a role that the project has of its own. Missing roles get theirs from procedure.RestoreRoles.
func (r *replacementRun) reportRoleSettings(ctx context.Context, source restore.Source) error {
	script, err := fetch.ReadGlobals(ctx, source)
	if err != nil {
		r.report.Notes = append(r.report.Notes, "dbbot could not read the roles of the backup. "+
			"Give the roles of this project their settings again, such as pgrst.db_pre_request.")
		return context.Cause(ctx)
	}

	var live map[string][]string
	if err := r.live.QueryRow(ctx, roleSettingsSQL).Scan(&live); err != nil {
		return err
	}

	for _, saved := range roles.ListSettings(script) {
		settings, roleExists := live[saved.Role]
		if !roleExists || !isSetByTeam(saved) {
			continue
		}

		_, value, isSet := strings.Cut(access.IndexSettings(settings)[strings.ToLower(saved.Name)], "=")
		isSame := value == saved.Value || strings.ReplaceAll(value, `"`, "") == saved.Value // lists have quotes
		if !isSet || !isSame {
			r.report.IncompleteObjects = append(r.report.IncompleteObjects, describeMissingSetting(saved))
		}
	}
	return nil
}

// isSetByTeam is false for the roles of Supabase and dbbot, for libraries, and for the keys of the old project.
func isSetByTeam(setting roles.Setting) bool {
	name := strings.ToLower(setting.Name)
	isProviderSetting := strings.HasSuffix(name, "_preload_libraries") || strings.Contains(name, ".jwt_")
	return ownership.IsApplicationRole(setting.Role) && !ownership.IsServiceRole(setting.Role) && !isProviderSetting
}

// describeMissingSetting shows the value only in the SQL, because a setting can be a secret.
func describeMissingSetting(setting roles.Setting) backup.IncompleteObject {
	object := backup.IncompleteObject{
		Object: access.SettingScope{Role: setting.Role}.Describe(setting.Name), State: "not restored",
		RepairSQL: setting.SQL,
	}
	if strings.HasPrefix(setting.Name, "pgrst.") {
		object.RepairSQL += " NOTIFY pgrst, 'reload config';"
	}
	return object
}
