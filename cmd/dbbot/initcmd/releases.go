package initcmd

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/cmd/dbbot/terminal"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/platform/vercel"
)

// linkedProject is the file .vercel/project.json, which `vercel link` writes.
type linkedProject struct {
	ProjectID string
	OrgID     string // the id of a team or of a person

	file string
}

func findLinkedProjects() (projects []linkedProject) {
	for _, dir := range listLocalPackages() {
		project := linkedProject{file: filepath.Join(dir, ".vercel", "project.json")}
		readJSONFile(project.file, &project)
		isKnown := slices.ContainsFunc(projects, func(other linkedProject) bool { return other.ProjectID == project.ProjectID })
		if project.ProjectID != "" && !isKnown {
			projects = append(projects, project)
		}
	}
	return projects
}

func (lp linkedProject) toSetting() config.VercelProject {
	if strings.HasPrefix(lp.OrgID, "team_") {
		return config.VercelProject{Project: lp.ProjectID, Team: lp.OrgID}
	}
	return config.VercelProject{Project: lp.ProjectID}
}

// offerReleases adds the application at Vercel that uses the production database, unless there are applications already.
func (s *setupRun) offerReleases(ctx context.Context) error {
	index := slices.IndexFunc(s.databases, func(d databaseSetup) bool { return d.Target().IsProduction() })
	if index < 0 || len(s.cfg.Apps) > 0 {
		return nil
	}
	linked := findLinkedProjects()
	if !s.process.IsInteractive {
		if len(linked) > 0 {
			fmt.Fprintf(s.process.Stderr, "Found %s. To set up releases, run dbbot init at a terminal.\n", ops.PrintableName(linked[0].file))
		}
		return nil
	}
	if s.VercelAPI != "" && !config.IsSafeForToken(s.VercelAPI) {
		return terminal.NewUsageError("--vercel-api would send the token unencrypted.", "Use an address with https://.")
	}

	project := s.chooseVercelProject(linked)
	if project.Project == "" {
		return nil
	}
	projectName, token := s.askForVercelToken(ctx, project)
	if token == "" {
		fmt.Fprintln(s.process.Stderr, "Releases are not set up. To add them, run dbbot init again.")
		return nil
	}

	settings := s.formatAppSettings(s.databases[index].Database, project, projectName)
	return s.writeConfig(appendSection(s.configText, settings), map[string]string{"VERCEL_TOKEN": token.Reveal()})
}

// chooseVercelProject returns the zero project if nobody wants releases.
func (s *setupRun) chooseVercelProject(linked []linkedProject) (none config.VercelProject) {
	switch len(linked) {
	case 0:
		project, _ := s.prompt.readLine("To set up releases, paste your project's page, such as https://vercel.com/acme/web (Enter: none)")
		return config.VercelProject{Project: project}
	case 1:
		if s.prompt.askYesNo("Set up releases for the Vercel project in " + ops.PrintableName(linked[0].file) + "?") {
			return linked[0].toSetting()
		}
		return none
	}

	files := ops.Map(linked, func(project linkedProject) string { return project.file })
	if chosen := s.prompt.chooseFromList("Which Vercel project should dbbot release? Type one number (Enter: none)", files); len(chosen) == 1 {
		return linked[chosen[0]].toSetting()
	}
	return none
}

// askForVercelToken returns a token that can read the project, or an empty one.
func (s *setupRun) askForVercelToken(ctx context.Context, project config.VercelProject) (projectName string, _ ops.Secret) {
	settings := s.cfg.VercelConfig(config.App{Vercel: &project})
	settings.APIURL = cmp.Or(settings.APIURL, s.VercelAPI)
	for {
		if settings.Token == "" {
			settings.Token = s.prompt.readSecret("A Vercel token for this project, from https://vercel.com/account/tokens (Enter: later)")
		}
		if settings.Token == "" {
			return "", ""
		}

		found, err := vercel.New(settings).ReadProduction(ctx)
		if err == nil {
			return found.ProjectName, settings.Token
		}
		fmt.Fprintln(s.process.Stderr, ops.ErrorMessage(err, "dbbot could not read the project."))
		settings.Token = ""
	}
}

func (s *setupRun) formatAppSettings(d config.Database, project config.VercelProject, name string) string {
	if s.findNameProblem(name) != "" { // commands such as /db logs accept the names of databases and of applications
		name = "web"
	}
	team := ""
	if project.Team != "" {
		team = fmt.Sprintf(", team: %q", project.Team)
	}
	lines := fmt.Sprintf("apps:\n  - name: %s\n    database: %s\n    vercel: {project: %q%s}\n", name, d.Name, project.Project, team)

	if d.Migrations != nil && d.Migrations.Git != nil {
		lines += "    release: " + config.ReleaseAfterMigrations + "\n"
	} else {
		fmt.Fprintln(s.process.Stderr, "Builds cannot wait for migrations, because dbbot reads no repository for "+d.Name+".")
	}
	if s.VercelAPI != "" && s.cfg.Platform.Vercel.API == "" {
		lines += fmt.Sprintf("platform:\n  vercel: {api: %q}\n", s.VercelAPI)
	}
	return lines
}
