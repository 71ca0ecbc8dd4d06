// Package manifest has the manifest of dbbot's Slack app, for `dbbot init` and the demo.
package manifest

import (
	_ "embed"
)

// YAML is the manifest of dbbot's Slack app. A test keeps it equal to manifest.yml at the top of the module.
//
//go:embed manifest.yml
var YAML []byte
