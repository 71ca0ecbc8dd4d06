package roles

import (
	"slices"
	"testing"
)

func TestSettingsOfScriptHaveUnquotedNamesAndValues(t *testing.T) {
	const script = `CREATE ROLE anon; ALTER ROLE anon WITH NOSUPERUSER INHERIT NOCREATEROLE NOCREATEDB NOLOGIN;
		ALTER ROLE anon SET search_path TO '$user', 'public';
		ALTER ROLE "Web App" SET "app.motto" TO 'it''s; fine';
		ALTER ROLE anon SET "app.path" TO E'a\\b'; ALTER ROLE anon SET "app.empty" TO '';`

	want := []Setting{
		{"anon", "search_path", "$user, public", "ALTER ROLE anon SET search_path TO '$user', 'public';"},
		{"Web App", "app.motto", "it's; fine", `ALTER ROLE "Web App" SET "app.motto" TO 'it''s; fine';`},
		{"anon", "app.path", `a\b`, `ALTER ROLE anon SET "app.path" TO E'a\\b';`},
		{"anon", "app.empty", "", `ALTER ROLE anon SET "app.empty" TO '';`},
	}
	if got := ListSettings(script); !slices.Equal(got, want) {
		t.Errorf("settings = %q, want %q", got, want)
	}
}
