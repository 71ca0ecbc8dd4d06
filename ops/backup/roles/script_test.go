package roles

import (
	"reflect"
	"testing"
)

const exampleScript = `-- Roles; of a server
\restrict abc
SET client_encoding = 'UTF8';
CREATE ROLE "A ""b"";";
ALTER ROLE "A ""b"";" WITH NOSUPERUSER INHERIT LOGIN NOBYPASSRLS PASSWORD 'x;NOSUPERUSER';
COMMENT ON ROLE "A ""b"";" IS 'one
\two';
CREATE ROLE app;
ALTER ROLE app SET search_path TO 'a', 'b';
GRANT pg_monitor TO app WITH INHERIT TRUE GRANTED BY old_admin;
GRANT app TO stranger;
GRANT SET ON PARAMETER work_mem TO app;
CREATE TABLESPACE fast OWNER app LOCATION '/fast';
\unrestrict abc
`

func TestParseScriptGroupsStatementsByChangedRole(t *testing.T) {
	want := []role{
		{`A "b";`, []string{
			`ALTER ROLE "A ""b"";" WITH INHERIT LOGIN PASSWORD 'x;NOSUPERUSER'`, "COMMENT ON ROLE \"A \"\"b\"\";\" IS 'one\n\\two'",
		}},
		{"app", []string{"ALTER ROLE app SET search_path TO 'a' , 'b'", "GRANT pg_monitor TO app WITH INHERIT TRUE"}},
	}
	if got := parseScript(exampleScript); !reflect.DeepEqual(got, want) {
		t.Errorf("roles = %q\nwant %q", got, want)
	}
}

func FuzzParseScriptReturnsNoEmptyStatement(f *testing.F) {
	for _, script := range []string{exampleScript, `CREATE ROLE ";`, "CREATE ROLE;GRANT;COMMENT ON ROLE;\\"} {
		f.Add(script)
	}
	f.Fuzz(func(t *testing.T, script string) {
		for _, r := range parseScript(script) {
			for _, statement := range r.statements {
				if statement == "" {
					t.Errorf("role %q has an empty statement, want none", r.name)
				}
			}
		}
	})
}
