package config

import (
	"cmp"
	"net/url"
	"os"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"
	"github.com/dbbot/dbbot/ops/text/secrets"
)

// Warnings returns problems with which dbbot starts, but which somebody should solve.
func (c Config) Warnings() []ops.Finding {
	rules := c.EffectivePolicy()
	findings := append(rules.FindUnclearEnvironments(c.Targets()), c.findMissingVolume(ContainerMarkerFile)...)
	warn := func(title, summary, fix string) {
		findings = append(findings, ops.Finding{Topic: ops.Topic{Title: title}, Severity: ops.Warning, Summary: summary, Fix: ops.Words(fix)})
	}

	for _, target := range c.Targets() {
		if len(rules.Rule(ops.RiskRead, target).Allow) == 0 {
			warn("policy", "nobody can ask questions about "+target.Database,
				"Add read: {allow: [everyone]} to the entry of "+target.Environment+".")
		}
		if c.Channel(target.Database) == "" && c.Slack.Channel != "" {
			warn("policy", target.Database+" is private and has no channel, so nobody can request changes",
				"Set channel of "+target.Database+" to a channel for the people who may read it.")
		}
	}

	for _, path := range c.commentedValues {
		warn("configuration", path+" has no value", commentHint)
	}
	for _, summary := range c.ignoredReleases {
		warn("configuration", summary,
			"Remove its release, or give it its own project. Builds wait for the migrations of only one database.")
	}

	if len(c.literalSecrets) > 0 {
		summary := "a secret is in the file itself: " + strings.Join(c.literalSecrets, ", ")
		if info, err := os.Stat(c.Path); err == nil && info.Mode().Perm()&0o044 != 0 {
			summary += ". Every user of this machine can read it"
		}
		warn("configuration", summary, "Write ${NAME} there. Put the value into the variable NAME, or into the file "+
			CredentialsDir+"/NAME next to "+DefaultFile+", with mode 0600. Change the secret if others could read it.")
	}
	return findings
}

// These settings are secret as a whole. In an address, only the password is.
var (
	secretSettingPattern   = lazyregexp.New(`(^|\.)(audit\.key|identity|\w*token|\w*password|\w*secret)$`)
	addressPasswordPattern = lazyregexp.New(`://[^/@:\s]*:([^@\s]+)@|\bpassword=('[^']*'|[^&\s]+)`)
)

// findAddressPassword returns the password in an address, with its escape sequences, or "".
func findAddressPassword(address string) string {
	if match := addressPasswordPattern.FindStringSubmatch(address); match != nil {
		return cmp.Or(match[1], match[2])
	}
	return ""
}

// minHiddenLength is the minimum length of secrets that are hidden everywhere. Shorter ones may be parts of ordinary words.
const minHiddenLength = 8

// registerSecrets registers the values of all secret settings, so that ops.Redact hides them everywhere. It skips ordinary
// words, and names of databases and roles.
func (c *checker) registerSecrets() {
	all := append(c.doc.secrets, c.config.environmentSecrets...)
	names := map[string]bool{}
	for _, d := range c.config.Databases {
		names[d.Name] = true
		for _, url := range []ops.Secret{d.URL, d.MigrateURL, d.BackupURL, d.RestoreURL, d.QueryURL} {
			all = append(all, url)
			names[userInURL(url)] = true
			names[SuggestDatabaseName(url)] = true
		}
	}
	values := c.config.listHeartbeatSecrets()
	for _, secret := range all {
		value := strings.TrimSpace(secret.Reveal())
		if strings.Contains(value, "://") || strings.Contains(value, "host=") {
			value = strings.Trim(findAddressPassword(value), "'")
		}
		decoded, err := url.PathUnescape(value)
		if err != nil {
			continue
		}
		for _, form := range []string{value, decoded} {
			isOrdinary := len(form) < minHiddenLength || names[form] || secrets.IsWellKnown(form)
			if !isOrdinary && !slices.Contains(values, form) {
				values = append(values, form)
			}
		}
	}
	ops.RegisterSecrets(values)
}

// isLiteral reports whether at least a part of a value is in the file itself, not in a variable.
func (d *document) isLiteral(path string) bool {
	n := d.nodes[path]
	return n != nil && n.Value != "" && pureReferencePattern.ReplaceAllString(cmp.Or(d.originalText[path], n.Value), "") != ""
}

// findLiteralSecrets returns the settings whose secret is in the file itself, not in a variable.
func (d *document) findLiteralSecrets() (paths []string) {
	for path, n := range d.nodes {
		password := findAddressPassword(cmp.Or(d.originalText[path], n.Value))
		isSecret := secretSettingPattern.MatchString(path) || path == heartbeatSetting
		isLiteralSecret := isSecret && d.isLiteral(path)
		hasLiteralPassword := secretFieldPattern.MatchString(path) && pureReferencePattern.ReplaceAllString(password, "") != ""
		if isLiteralSecret || hasLiteralPassword {
			paths = append(paths, path)
		}
	}
	slices.Sort(paths)
	return paths
}
