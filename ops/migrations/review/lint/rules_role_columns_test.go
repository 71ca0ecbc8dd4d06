package lint

import "testing"

const roleWarning = "authenticated can change profiles.role in the user's own row."

func TestPolicyThatLetsUsersChangeTheirRoleIsWarning(t *testing.T) {
	history := createProtected("profiles", "id uuid, role text", "FOR SELECT USING (id = auth.uid())") +
		"CREATE FUNCTION is_boss() RETURNS bool LANGUAGE sql AS $$ SELECT role = 'admin' FROM profiles WHERE id = auth.uid() $$;"
	const update = "CREATE POLICY u ON profiles FOR UPDATE USING "
	const own = update + "(id = auth.uid())"

	expectWarnings(t, history, map[string]string{
		own: roleWarning,
		update + "((SELECT auth.uid()) = id OR is_boss())":                                                  roleWarning,
		"CREATE POLICY u ON profiles TO authenticated USING (id = auth.uid()) WITH CHECK (id = auth.uid())": roleWarning,

		update + "(is_boss())": "",
		own + " WITH CHECK (id = auth.uid() AND role = 'member')":                                                         "",
		own + "; CREATE POLICY r ON profiles AS RESTRICTIVE FOR UPDATE WITH CHECK (role = 'member')":                      "",
		own + "; REVOKE UPDATE ON profiles FROM authenticated; GRANT UPDATE (id) ON profiles TO authenticated":            "",
		own + "; CREATE FUNCTION keep() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN NEW.role = OLD.role; RETURN NEW; END'": "",
	})
}

func TestNewRoleColumnThatUsersCanChangeIsWarning(t *testing.T) {
	history := createProtected("profiles", "id uuid", "USING (id = auth.uid())") +
		createProtected("messages", "author uuid", "USING (author = auth.uid())")

	expectWarnings(t, history, map[string]string{
		"ALTER TABLE profiles ADD role text; COMMENT ON COLUMN profiles.role IS 'member or admin'": roleWarning,
		"ALTER TABLE profiles ADD is_admin bool":                                                   "authenticated can change profiles.is_admin in the user's own row.",

		"ALTER TABLE profiles ADD role text; COMMENT ON COLUMN profiles.role IS 'buyer or seller'": "",
		"ALTER TABLE profiles ADD seen_by_admin bool":                                              "",
		"ALTER TABLE messages ADD role text; COMMENT ON COLUMN messages.role IS 'member or admin'": "",
	})
}
