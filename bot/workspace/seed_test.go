package workspace

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

func readManifest(t *testing.T) Source {
	t.Helper()
	raw, err := os.ReadFile(filepath.Join("..", "..", "manifest.yml"))
	if err != nil {
		t.Fatal(err)
	}
	return Source{"manifest.yml", raw}
}

// TestDefaultSeedHasDemoPeopleAndChannels checks that the people whom the demo needs exist, and are in the right channels.
func TestDefaultSeedHasDemoPeopleAndChannels(t *testing.T) {
	t.Parallel()
	cfg, err := Load(readManifest(t), DefaultSeed())
	if err != nil {
		t.Fatal(err)
	}
	var people, channels []string
	for _, p := range cfg.People {
		people = append(people, p.ID+" "+string(p.Kind))
	}
	for _, c := range cfg.Channels {
		channels = append(channels, c.ID+" "+c.Name+" "+string(c.Kind)+strings.Join(c.SharedWith, ""))
	}
	wantPeople := []string{"U0ANA ", "U0BEN ", "U0LEE ", "U0MIA ", "U0GUS guest", "U0SIA single_channel_guest", "U0DAN deleted", "U0EVE external"}
	if !slices.Equal(people, wantPeople) {
		t.Errorf("people %q, want %q", people, wantPeople)
	}
	wantChannels := []string{"C0GENERAL general ", "C0ORDERS orders ", "C0DBOPS db-ops ", "C0PARTNER partner T0OTHER", "G0LEADS leads private"}
	if !slices.Equal(channels, wantChannels) {
		t.Errorf("channels %q, want %q", channels, wantChannels)
	}
	app := cfg.Apps[0]
	if app.ID != "A0DBBOT" || app.BotUser != "U0DBBOT" || app.Commands[0].Command != "/db" ||
		!app.Commands[0].ShouldEscape || !app.HomeTab || !app.Interactivity {
		t.Errorf("app %+v, want A0DBBOT with /db, a home tab and interactivity", app)
	}
	if cfg.Team.ID != "T0DEMO" || cfg.Team.Name != "Corner Shop" {
		t.Errorf("team %+v, want T0DEMO, Corner Shop", cfg.Team)
	}
}

const goodManifest = `display_information: {name: shop}
features:
  bot_user: {display_name: shop}
  slash_commands:
    - {command: /shop, description: Ask}
oauth_config: {scopes: {bot: [commands, app_mentions:read]}}
settings:
  event_subscriptions: {bot_events: [app_mention]}
  socket_mode_enabled: true
`

const goodSeed = `team: {id: T1, name: Shop}
app: {id: A1, bot_user: U9, bot_token: xoxb-1, app_token: xapp-1}
people:
  - {id: U1, name: ana}
channels:
  - {id: C1, name: general, members: [U1, U9]}
`

func TestInvalidWorkspaceSeedIsReportedWithLineAndFix(t *testing.T) {
	t.Parallel()
	for _, test := range []struct{ name, old, new, want string }{
		{"no id", "{id: T1,", "{id: t1,", "seed.yml:1: team.id \"t1\" is not an id"},
		{"a bad token", "xoxb-1", "secret", "seed.yml:2: app.bot_token must begin with xoxb-"},
		{"the tokens exchanged", "app_token: xapp-1", "app_token: xoxb-1", "seed.yml:2: app.app_token must begin with xapp-"},
		{"two of one id", "{id: A1, bot_user: U9", "{id: A1, bot_user: U1", "seed.yml:4: people[0].id \"U1\" is taken by app.bot_user"},
		{"an unknown kind", "name: ana}", "name: ana, kind: boss}", "seed.yml:4: people[0].kind \"boss\" is not known"},
		{"an external person without a team", "name: ana}", "name: ana, kind: external}", "seed.yml:4: people[0].team is needed for an external person"},
		{"a team nobody knows", "name: ana}", "name: ana, kind: external, team: T2}", "seed.yml:4: people[0].team \"T2\" is not a known team"},
		{"a time zone of nowhere", "name: ana}", "name: ana, tz: Mars}", "seed.yml:4: people[0].tz \"Mars\" is not a time zone"},
		{"a nameless person", "name: ana}", "title: x}", "seed.yml:4: people[0].name is missing"},
		{"a misspelt field", "name: ana}", "name: ana, tittle: x}", "seed.yml:4: tittle is not a known field"},
		{"a member who is nobody", "[U1, U9]", "[U1, U2]", "seed.yml:6: channels[0].members[1] \"U2\" is nobody here"},
		{"a channel with its mark", "name: general", "name: \"#general\"", "seed.yml:6: channels[0].name \"#general\" is not a channel name"},
		{"shared with nobody", "members: [U1, U9]}", "shared_with: [T9]}", "seed.yml:6: channels[0].shared_with[0] \"T9\" is not another team"},
		{"no YAML", "team: {", "team: {{", "seed.yml:2: did not find"},
	} {
		t.Run(test.name, func(t *testing.T) {
			text := strings.Replace(goodSeed, test.old, test.new, 1)
			if text == goodSeed {
				t.Fatal("the seed is unchanged, want a replacement")
			}
			expectFault(t, goodManifest, text, test.want)
		})
	}
}

func TestWorkspaceSeedRejectsDuplicateNamesAndMisplacedGuests(t *testing.T) {
	t.Parallel()
	const guests = `team: {id: T1, name: Shop}
teams: [{id: T2, name: Other}]
app: {id: A1, bot_user: U9, bot_token: xoxb-1, app_token: xapp-1}
people:
  - {id: U1, name: sia, kind: single_channel_guest}
  - {id: U2, name: eve, kind: external, team: T2}
  - {id: U3, name: eve, team: T2}
channels:
  - {id: C1, name: general, members: [U1, U2]}
  - {id: C2, name: general, members: [U1]}
`
	for _, want := range []string{
		"seed.yml:7: people[2].name \"eve\" stands twice",
		"seed.yml:7: people[2].kind must be external for a person of another team",
		"seed.yml:9: channels[0].members[1] \"U2\" is external, and the channel is not shared",
		"seed.yml:10: channels[1].name \"general\" stands twice",
		"seed.yml:10: channels[1].members[0] \"U1\" is a single-channel guest and is in another channel already",
	} {
		expectFault(t, goodManifest, guests, want)
	}
}

func TestInvalidAppManifestIsReportedWithLineAndFix(t *testing.T) {
	t.Parallel()
	for _, test := range []struct{ name, old, new, want string }{
		{"a long name", "name: shop}", "name: " + strings.Repeat("x", 36) + "}", "manifest.yml:1: display_information.name has 36 characters"},
		{"no socket mode", "socket_mode_enabled: true", "socket_mode_enabled: false", "manifest.yml:9: settings.socket_mode_enabled must be true"},
		{"a command without its slash", "command: /shop", "command: shop", "manifest.yml:5: features.slash_commands[0].command \"shop\" is not a slash command"},
		{"a command that says nothing", ", description: Ask", "", "manifest.yml:5: features.slash_commands[0].description is missing"},
		{"commands without their scope", "[commands, app", "[app", "manifest.yml:6: oauth_config.scopes.bot lacks the scope of slash commands"},
		{"an event without its scope", ", app_mentions:read", "", "manifest.yml:8: settings.event_subscriptions.bot_events[0] app_mention needs the scope app_mentions:read"},
		{"a scope twice", "[commands,", "[commands, commands,", "manifest.yml:6: oauth_config.scopes.bot[1] \"commands\" stands twice"},
		{"a misspelt field", "bot_user:", "bot_usr:", "manifest.yml:3: bot_usr is not a known field"},
	} {
		t.Run(test.name, func(t *testing.T) {
			text := strings.Replace(goodManifest, test.old, test.new, 1)
			if text == goodManifest {
				t.Fatal("the manifest is unchanged, want a replacement")
			}
			expectFault(t, text, goodSeed, test.want)
		})
	}
}

func expectFault(t *testing.T, manifest, seed, want string) {
	t.Helper()
	_, err := Load(Source{"manifest.yml", []byte(manifest)}, Source{"seed.yml", []byte(seed)})
	faults, ok := errors.AsType[ConfigFaults](err)
	if !ok {
		t.Fatalf("no fault, want %q", want)
	}
	for _, f := range faults {
		if strings.HasPrefix(f.String(), want) && f.Fix != "" {
			return
		}
	}
	t.Errorf("want %q among\n%v", want, err)
}

// TestLoadingWorkspaceReportsAllFaultsWithoutPrintingTokens checks that five errors in two files result in five messages, and that no message contains a
// token.
func TestLoadingWorkspaceReportsAllFaultsWithoutPrintingTokens(t *testing.T) {
	t.Parallel()
	seed := strings.NewReplacer("{id: T1,", "{id: 1,", "xoxb-1", "hunter2", "name: ana}", "name: ana, kind: boss}").Replace(goodSeed)
	manifest := strings.NewReplacer("socket_mode_enabled: true", "socket_mode_enabled: false", "/shop", "shop").Replace(goodManifest)
	_, err := Load(Source{"manifest.yml", []byte(manifest)}, Source{"seed.yml", []byte(seed)})
	faults, _ := errors.AsType[ConfigFaults](err)
	if len(faults) != 5 {
		t.Errorf("got %d faults, want 5:\n%v", len(faults), err)
	}
	if strings.Contains(err.Error(), "hunter2") {
		t.Errorf("error = %v, want no token", err)
	}
}

// TestWorkspaceYAMLErrorsAreExplainedWithoutPrintingTokens checks that the YAML library's messages about types and the file's text become plain sentences
// without tokens.
func TestWorkspaceYAMLErrorsAreExplainedWithoutPrintingTokens(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"free_plan: xoxb-hunter2":            "seed.yml:1: a text stands where true or false is wanted",
		"people: xoxb-hunter2":               "seed.yml:1: a text stands where a list is wanted",
		"people: [{admin: xoxb-hunter2}]":    "seed.yml:1: a text stands where true or false is wanted",
		"app: xoxb-hunter2":                  "seed.yml:1: a text stands where a set of fields is wanted",
		"app: {bot_token: [xoxb-hunter2]}":   "seed.yml:1: a list stands where a text is wanted",
		"app: {bot_token: *xoxb-hunter2}":    "seed.yml:1: unknown anchor … referenced",
		"free_plan: !xoxb-hunter2 x":         "seed.yml:1: something else stands where true or false is wanted",
		"team: {id: T1, id: T2}":             "seed.yml:1: mapping key \"id\" already defined at line 1",
		"app: {bot_token: \"xoxb-hunter2}\n": "seed.yml:2: found unexpected end of stream",
	} {
		_, err := Load(Source{"manifest.yml", []byte(goodManifest)}, Source{"seed.yml", []byte(text)})
		if err == nil || !strings.HasPrefix(err.Error(), want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s:\n got %v\nwant %s", text, err, want)
		}
	}
}

func TestWorkspaceRejectsEmptyAppManifest(t *testing.T) {
	t.Parallel()
	for _, text := range []string{"", "  \n", "# nothing\n"} {
		expectFault(t, text, goodSeed, "manifest.yml:1: the file is empty")
	}
}

// TestLoadingWorkspaceRejectsRandomYAMLWithoutPanic checks that no file content causes a panic.
func TestLoadingWorkspaceRejectsRandomYAMLWithoutPanic(t *testing.T) {
	t.Parallel()
	pieces := []string{"team:", "people:", "channels:", "- ", "{", "}", "[", "]", "id: T1", "name: x", ", ", "\n", "\n  ", "&a ", "*a", "features:", "slash_commands:", "null", "\x00", "---\n"}
	rapid.Check(t, func(rt *rapid.T) {
		text := []byte(strings.Join(rapid.SliceOfN(rapid.SampledFrom(pieces), 0, 30).Draw(rt, "pieces"), ""))
		if _, err := Load(Source{"m", text}, Source{"s", text}); err == nil {
			rt.Fatalf("Load accepted %q, want an error", text)
		}
	})
}
