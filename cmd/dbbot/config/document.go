package config

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"reflect"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"
	"github.com/dbbot/dbbot/ops/rules/policy"

	"go.yaml.in/yaml/v4"
)

// document is a parsed YAML file. One pass over the file replaces the references to variables, converts each value to the
// type of its setting, and records faults with their lines.
type document struct {
	fileName        string
	env             Environment
	nodes           map[string]*yaml.Node // by path, such as databases[0].url
	originalText    map[string]string     // by path: the value before ${NAME} was replaced
	lines           []string
	references      []reference // in the order of the file
	commentedValues []string    // settings whose value is a comment to YAML
	secrets         []ops.Secret
	mergeCount      int
	faults          *Faults
}

// parseDocument parses YAML into cfg. It adds faults instead of returning an error, so that the caller can find more of them. Faults
// do not quote the source, which may contain a secret.
func parseDocument(name string, source []byte, env Environment, cfg *Config, faults *Faults) *document {
	body := repairYAMLText(source)
	d := &document{
		fileName: name, env: env, faults: faults, lines: strings.Split(body, "\n"),
		nodes: map[string]*yaml.Node{}, originalText: map[string]string{},
	}
	if i := slices.IndexFunc(d.lines, isWronglyEncoded); i >= 0 {
		*faults = append(*faults, Fault{
			File:    name,
			Line:    i + 1,
			Problem: "is not in UTF-8",
			Fix:     "Save the file as UTF-8. In most editors, this is under Save As, Encoding.",
		})
		return d
	}

	body, d.references = extractReferences(body)
	root, err := parseOneDocument([]byte(body))
	if errors.Is(err, io.EOF) { // an empty file has no settings
		root, err = &yaml.Node{Kind: yaml.MappingNode, Line: 1}, nil
	}
	if err != nil {
		d.addSyntaxFault(err)
		return d
	}
	d.readSetting("", root, reflect.ValueOf(cfg).Elem())
	return d
}

var errSecondDocument = errors.New("more than one document")

// parseOneDocument parses the file's only document. It accepts duplicate keys, which decodeSection reports with their path.
func parseOneDocument(source []byte) (*yaml.Node, error) {
	loader, err := yaml.NewLoader(bytes.NewReader(source), yaml.WithUniqueKeys(false))
	if err != nil {
		return nil, err
	}
	var first, second yaml.Node
	if err := loader.Load(&first); err != nil {
		return nil, err
	}
	if err := loader.Load(&second); !errors.Is(err, io.EOF) {
		return nil, errors.Join(errSecondDocument, err)
	}
	return first.Content[0], nil
}

// quotedTextPattern matches quotations from the source in the library's errors. Single characters are punctuation; anything
// longer may be a secret.
var quotedTextPattern = lazyregexp.New(`'[^']{2,}'`)

func (d *document) addSyntaxFault(err error) {
	fault := Fault{File: d.fileName, Line: 1, Problem: "is not YAML", Fix: "Compare it with what `dbbot example` prints."}
	if errors.Is(err, errSecondDocument) {
		fault.Problem, fault.Fix = "contains more than one document", "Remove the line --- and the document that does not belong here."
	} else if load, ok := errors.AsType[*yaml.LoadError](err); ok {
		fault.Line = max(load.Mark.Line, 1)
		fault.Problem = "cannot be read from this line on: " + quotedTextPattern.ReplaceAllString(load.Message, "***")
		fault.Fix = "Check the indentation, the quotes and the brackets of this line and the one above."
		if line, problem, fix := d.findMistake(fault.Line); line > 0 {
			fault.Line, fault.Problem, fault.Fix = line, problem, fix
		}
	}
	*d.faults = append(*d.faults, fault)
}

// readSetting reads the value at a path into target. Without a value, target keeps its default.
func (d *document) readSetting(path string, n *yaml.Node, target reflect.Value) {
	if n.Kind == yaml.AliasNode {
		n = n.Alias
	}
	if n.Kind == yaml.ScalarNode {
		n = new(*n) // an alias refers to the same node, whose value must not change
	}
	d.nodes[path] = n
	if n.Kind == yaml.ScalarNode {
		d.replaceReferences(path, n)
		if d.checkEmptyValue(path, n) {
			return
		}
	}
	d.decodeValue(path, n, target)
	if secret, isSecret := target.Interface().(ops.Secret); isSecret {
		d.secrets = append(d.secrets, secret)
	}
}

// decodeValue converts a value to the type of target, or adds a fault.
func (d *document) decodeValue(path string, n *yaml.Node, target reflect.Value) {
	if target.Kind() == reflect.Pointer {
		target.Set(reflect.New(target.Type().Elem()))
		target = target.Elem()
	}
	unmarshaler, hasUnmarshaler := target.Addr().Interface().(interface {
		UnmarshalYAML(decode func(any) error) error
	})
	format := valueFormatOf(path, target.Type())
	switch {
	case hasUnmarshaler:
		_ = unmarshaler.UnmarshalYAML(func(value any) error {
			inner := reflect.ValueOf(value).Elem()
			if inner.Kind() == reflect.String && n.Kind != yaml.ScalarNode {
				return errors.ErrUnsupported
			}
			d.decodeValue(path, n, inner) // adds its own faults
			return nil
		})
	case target.Type() == reflect.TypeFor[yaml.Node](): // readThresholds decodes it later, because it needs the defaults
		target.Set(reflect.ValueOf(n).Elem())
	case n.Kind == yaml.MappingNode && (target.Kind() == reflect.Struct || target.Kind() == reflect.Map):
		d.decodeSection(path, n, target)
	case n.Kind == yaml.SequenceNode && target.Kind() == reflect.Slice:
		target.Set(reflect.MakeSlice(target.Type(), len(n.Content), len(n.Content)))
		for i, item := range n.Content {
			d.readSetting(fmt.Sprintf("%s[%d]", path, i), item, target.Index(i))
		}
	case n.Kind == yaml.ScalarNode && !strings.Contains(n.Value, ",") && isStringSlice(target.Type()): // allow: everyone
		target.Set(reflect.MakeSlice(target.Type(), 1, 1))
		d.readSetting(path+"[0]", n, target.Index(0))
	case n.Kind == yaml.ScalarNode && missingSpacePattern.MatchString(n.Value) && target.Kind() == reflect.Struct:
		d.addFault(path, format.problem, "Write name: value, with a space after each colon.")
	case n.Kind != yaml.ScalarNode || format.parse == nil || !format.parse(n.Value, target):
		d.addFault(path, format.problem, format.fix)
	}
}

func isStringSlice(t reflect.Type) bool {
	return t.Kind() == reflect.Slice && t.Elem().Kind() == reflect.String
}

// decodeSection reads a section into a struct or a map. A struct may have an inline map for all other names.
func (d *document) decodeSection(path string, n *yaml.Node, target reflect.Value) {
	fields, names, otherSettings := map[string]reflect.Value{}, []string{}, target
	if target.Kind() == reflect.Struct {
		otherSettings = reflect.Value{}
		for i := range target.NumField() {
			name := fieldName(target.Type().Field(i))
			if strings.HasSuffix(target.Type().Field(i).Tag.Get("yaml"), ",inline") {
				otherSettings = target.Field(i)
			} else if name != "-" {
				fields[name] = target.Field(i)
				names = append(names, name)
			}
		}
	}
	if otherSettings.IsValid() {
		otherSettings.Set(reflect.MakeMap(otherSettings.Type()))
	}
	for _, pair := range d.listNamesAndValues(n) {
		key, name := pair[0], pair[0].Value
		inner := strings.TrimPrefix(path+"."+name, ".")
		field, isKnown := fields[name]
		switch {
		case d.nodes[inner] != nil:
			d.addFault(inner, "is in this section twice", "Remove one of them.")
		case isKnown:
			d.readSetting(inner, pair[1], field)
		case otherSettings.IsValid() && (pair[1].Kind == yaml.MappingNode || len(answer.SimilarNames(name, names)) == 0):
			value := reflect.New(otherSettings.Type().Elem()).Elem()
			d.readSetting(inner, pair[1], value)
			otherSettings.SetMapIndex(reflect.ValueOf(name), value)
		default:
			d.nodes[inner] = key
			d.addUnknownSetting(inner, name, names)
		}
	}
}

// maxMergeCount stops a section that merges itself with <<:, which would never end.
const maxMergeCount = 1000

// listNamesAndValues returns the names and values of a section, followed by those that <<: merges from other sections. The section's
// own values take precedence.
func (d *document) listNamesAndValues(n *yaml.Node) (all [][2]*yaml.Node) {
	if n.Kind == yaml.AliasNode {
		n = n.Alias
	}
	var merged [][2]*yaml.Node
	for i := 0; n.Kind == yaml.MappingNode && i < len(n.Content); i += 2 {
		key, value := n.Content[i], n.Content[i+1]
		if key.ShortTag() != "!!merge" {
			all = append(all, [2]*yaml.Node{key, value})
			continue
		}
		sources := []*yaml.Node{value}
		if value.Kind == yaml.SequenceNode {
			sources = value.Content
		}
		for _, source := range sources {
			d.mergeCount++
			if d.mergeCount < maxMergeCount {
				merged = append(merged, d.listNamesAndValues(source)...)
			}
		}
	}
	for _, pair := range merged {
		isOverridden := slices.ContainsFunc(all, func(own [2]*yaml.Node) bool { return own[0].Value == pair[0].Value })
		if !isOverridden {
			all = append(all, pair)
		}
	}
	return all
}

func fieldName(f reflect.StructField) string {
	name, _, _ := strings.Cut(f.Tag.Get("yaml"), ",")
	return cmp.Or(name, strings.ToLower(f.Name))
}

// addUnknownSetting adds a fault for an unknown setting, with similar names as a hint.
func (d *document) addUnknownSetting(path, name string, known []string) {
	fix := "Possible settings: " + strings.Join(known, ", ") + "."
	isSecret := strings.Contains(name, "token") || strings.Contains(name, "password") || strings.Contains(name, "secret")
	if isSecret {
		fix = "Secrets must not be in the file. Set SLACK_BOT_TOKEN and SLACK_APP_TOKEN in the environment, and write ${NAME} in URLs."
	} else if similar := answer.SimilarNames(name, known); len(similar) > 0 {
		fix = "Did you mean " + policy.JoinWithOr(similar) + "?"
	}
	d.addFault(path, "this setting does not exist", fix)
	(*d.faults)[len(*d.faults)-1].Value = "" // the value of an unknown setting may be a secret
}

// replaceReferences replaces the references to variables in one value. A variable that is not set is a fault, except for the
// secrets of applications.
func (d *document) replaceReferences(path string, n *yaml.Node) {
	if !placeholderPattern.MatchString(n.Value) {
		if unreplacedPattern.MatchString(n.Value) {
			d.addFault(path, "looks like a variable, but dbbot cannot replace it",
				"Write ${NAME}, with the closing brace, and set NAME for dbbot.")
		}
		if n.Style == 0 {
			n.Value = removeQuotationMarks(n.Value)
		}
		return
	}
	d.originalText[path] = placeholderPattern.ReplaceAllStringFunc(n.Value, func(placeholder string) string {
		return findReference(d.references, placeholder).printableText()
	})
	value, fault := replacePlaceholders(n.Value, d.references, d.env)
	n.Value = value
	if fault == nil {
		return
	}
	mayBeUnset := fault.Problem == unsetProblem && appSecretPattern.MatchString(path)
	if !mayBeUnset {
		d.addFault(path, fault.Problem, cmp.Or(fault.Fix, unsetVariableHint(fault.Field, path)))
	}
}

// requiredSettingPattern matches the settings that every database needs.
var requiredSettingPattern = lazyregexp.New(`^databases\[\d+\]\.(name|environment|url)$`)

// appSecretPattern matches settings whose variable may be missing: dbbot starts, and /db check reports the missing secret.
var appSecretPattern = lazyregexp.New(`^databases\[\d+\]\.secrets\[\d+\]\.value$`)

func unsetVariableHint(name, path string) string {
	fix := "Set " + name + " (or " + name + "_FILE)"
	if fileHint := envFileHint(name); fileHint != "" || requiredSettingPattern.MatchString(path) {
		return fix + "." + fileHint
	}
	setting := path
	if _, inner, isInDatabase := strings.Cut(path, "]."); isInDatabase {
		setting = inner
	}
	return fix + ". " + setting + " is optional. If you do not need it, remove the line."
}

// protectiveSettingPattern matches the settings that say who may do what, who must approve, and with which keys backups are
// encrypted.
var protectiveSettingPattern = lazyregexp.New(`^policy\b|^groups\.|\.encrypt_to\b`)

// protectiveSettingHints explain the consequence of removing a protective setting.
var protectiveSettingHints = map[string]string{
	"approve": "Write who must approve, such as approve: {by: [leads], count: 1}. If you remove the line, nobody has to approve.",
	"windows": "Write when changes are not allowed, such as windows: {closed: [Sat, Sun]}. If you remove the line, they are always allowed.",
}

// checkEmptyValue reports whether a setting has no value, so that its default applies. An empty protective setting is a fault
// instead: if somebody commented out the lines below approve:, migrations would otherwise run without approval.
func (d *document) checkEmptyValue(path string, n *yaml.Node) (isEmpty bool) {
	isNull := n.ShortTag() == "!!null" && d.originalText[path] == ""
	if n.Value != "" && !isNull {
		return false
	}
	isListItem := strings.HasSuffix(path, "]")
	isProtective := protectiveSettingPattern.MatchString(path)
	hasLine := n.Line > 0 && n.Line <= len(d.lines)
	isCommented := isNull && hasLine && commentedValuePattern.MatchString(d.lines[n.Line-1]) // channel: #dba
	switch {
	case path == "":
	case isNull && (isListItem || isProtective):
		fix := "Write a value or remove the line. If the lines below are comments, make this line a comment too."
		if isCommented {
			fix = commentHint
		} else if isListItem {
			fix = "Write a value after the dash or the comma, or remove it."
		}
		name := path[strings.LastIndexByte(path, '.')+1:]
		d.addFault(path, "the value is missing", cmp.Or(protectiveSettingHints[name], fix))
	case isProtective:
		d.addFault(path, "is empty",
			"Write a value, or set the variable. dbbot never ignores an empty value in a setting that protects something.")
	case isCommented:
		d.commentedValues = append(d.commentedValues, path)
	}
	return true
}

const commentHint = "A # begins a comment. Put a value with a # in quotation marks, or remove the line."

var commentedValuePattern = lazyregexp.New(`[:-]\s+#[^\s#]`)

// settingVariables are the variables that replace settings if there is no file.
var settingVariables = map[string]string{
	"databases[0].url": "DATABASE_URL", "redis.url": "REDIS_URL", "state.url": "DBBOT_STATE_URL", "audit.key": "DBBOT_AUDIT_KEY",
}

// addFault adds a fault with the line of the setting, or of the nearest section above it that is in the file.
func (d *document) addFault(path, problem, fix string) {
	n, nearest := d.nodes[path], path
	for n == nil && nearest != "" {
		nearest = nearest[:max(strings.LastIndexAny(nearest, ".["), 0)]
		n = d.nodes[nearest]
	}
	if d.fileName == "" {
		d.faults.addVariableFault(settingVariables[path], problem, fix)
		return
	}
	f := Fault{File: d.fileName, Field: printablePath(path), Problem: problem, Fix: fix, Line: 1, Value: d.printableValue(path)}
	if n != nil {
		f.Line = max(n.Line, 1)
	}
	*d.faults = append(*d.faults, f)
}
