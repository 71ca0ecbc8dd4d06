package connect

import (
	"net/url"
	"strings"
	"unicode"

	"github.com/dbbot/dbbot/ops/lazyregexp"
)

var (
	schemePattern = lazyregexp.New(`^[A-Za-z][A-Za-z0-9+._-]*://`)
	// postgresSchemePattern matches the schemes that tools and libraries use for PostgreSQL: postgresql+psycopg2, pgx5, postgis and others.
	postgresSchemePattern = lazyregexp.New(`^(?i:postgres|postgresql|pgsql|psql|pgx[0-9]*|pg|postgis|` +
		`timescale|timescaledb|ecto|pdo-pgsql|pdo_pgsql)(?:\+[a-z0-9_]+)?://$`)
	// JDBC addresses can name wrappers before the database: jdbc:aws-wrapper:postgresql://
	jdbcPrefixPattern  = lazyregexp.New(`^(?i:r2dbc|jdbc):`)
	jdbcAddressPattern = lazyregexp.New(`^(?i)(r2dbc|jdbc)(?::[a-z0-9_-]+)*?:(?:postgresql|postgres|pgsql):(.*)$`)
	// variableAssignment matches an address that was copied together with the name of its variable.
	variableAssignment = lazyregexp.New(`^(?:(?i:export|set|env)\s+)?[A-Za-z_][A-Za-z0-9_]*(?:\s*=\s*|\s*:\s+)["']?(?:(?i:jdbc:)|[A-Za-z][A-Za-z0-9+.-]*://)`)
	// variableNamePattern matches for example DATABASE_URL, written instead of the variable's value.
	variableNamePattern  = lazyregexp.New(`^[A-Z][A-Z0-9]*(?:_[A-Z0-9]+)+$`)
	clientCommand        = lazyregexp.New(`^(?:PG[A-Z]+=\S*\s+)*(?i:psql|pg_dump|pg_restore)\s`)
	dotnetAddressPattern = lazyregexp.New(`(?i)(?:^(?:pgsql:)?|;)\s*` +
		`(?:host|server|data source|user ?id|username|password|pwd|database|port)\s*=[^;]*;\s*[a-z][a-z ]*=`)

	parameterNamePattern = lazyregexp.New(`^[A-Za-z_][A-Za-z0-9_.-]*$`)
	hostNamePattern      = lazyregexp.New(`^[\p{L}\p{N}._-]*$`)
	bracketedIP          = lazyregexp.New(`^\[[0-9A-Fa-f:.]+(?:%[A-Za-z0-9_.-]+)?\]$`)
	strayParameter       = lazyregexp.New(`(?i)[ &]+(?:ssl[a-z]+|schema|pgbouncer|options|connect(?:ion)?_[a-z]+|channel_binding|search_path)=`)
	jsonObject           = lazyregexp.New(`^\{\s*"`)
	digitsOnly           = lazyregexp.New(`^[0-9]*$`)
)

// quotationMarks are quotes that people and tools put around a value. No address begins or ends with one.
const quotationMarks = "\"'`“”„‟‘’‚«»"

// parseParameters splits an address into its parameters, with names in lower case. It accepts everything that libpq accepts.
func parseParameters(text string) (map[string]string, *AddressFault) {
	text = strings.TrimFunc(text, func(r rune) bool { return unicode.IsSpace(r) || unicode.Is(unicode.Cf, r) })
	switch {
	case text == "":
		return nil, &AddressFault{"is empty", addressFormHint}
	case strings.ContainsRune(quotationMarks, []rune(text)[0]):
		return nil, &AddressFault{"is in quotation marks", "Remove them. docker run --env-file, for example, keeps them in the value."}
	case text[0] == '<':
		return nil, &AddressFault{"is in angle brackets", "Remove them. Chats and e-mail put them around links."}
	case jsonObject.MatchString(text):
		return nil, &AddressFault{"is JSON, as from a secret manager", addressFormHint}
	case variableAssignment.MatchString(text):
		return nil, &AddressFault{"begins with the name of a variable", "Remove the name and its =, so that it begins with postgres://."}
	case clientCommand.MatchString(text):
		return nil, &AddressFault{"is a command, not an address", "Use only the part that begins with postgres://, without quotation marks."}
	case strings.ContainsFunc(text, isControl), strings.ContainsFunc(text, unicode.IsControl) && schemePattern.MatchString(text):
		return nil, &AddressFault{"contains a line break or another control character", "Write it on one line."}
	}
	if jdbcPrefixPattern.MatchString(text) {
		return parseJDBC(text)
	}
	if prefix := schemePattern.FindString(text); prefix != "" {
		if !postgresSchemePattern.MatchString(prefix) {
			return nil, foreignSchemeFault(prefix)
		}
		return parseURL(text[len(prefix):])
	}
	parameters, fault := parseKeywords(text)
	hasHost := parameters["host"] != "" && !strings.Contains(parameters["host"], ";")
	if dotnetAddressPattern.MatchString(text) && !hasHost { // with a host, the semicolon belongs to a password
		return nil, semicolonForm
	}
	return parameters, fault
}

// isControl finds control characters that no form of an address may contain. Line breaks may separate keywords.
func isControl(r rune) bool { return unicode.IsControl(r) && !unicode.IsSpace(r) }

func foreignSchemeFault(prefix string) *AddressFault {
	if strings.HasPrefix(strings.ToLower(prefix), "prisma") {
		return &AddressFault{
			"is an address of Prisma's own service, which only Prisma can use",
			"Use the database's own address, from DIRECT_URL or from the provider.",
		}
	}
	return &AddressFault{"is not an address of PostgreSQL", addressFormHint}
}

// parseJDBC reads jdbc:postgresql://host/name, jdbc:postgresql:name, jdbc:postgresql:/ and the same with wrappers.
func parseJDBC(text string) (map[string]string, *AddressFault) {
	match := jdbcAddressPattern.FindStringSubmatch(text)
	if match == nil {
		return nil, foreignSchemeFault("")
	}
	rest, hasHost := strings.CutPrefix(match[2], "//")
	if !hasHost {
		rest = "localhost/" + strings.TrimPrefix(rest, "/")
	}
	parameters, fault := parseURL(rest)
	if fault == nil && strings.EqualFold(match[1], "r2dbc") && parameters["schema"] != "" { // in R2DBC, schema is the search path
		parameters["search_path"] = parameters["schema"]
		delete(parameters, "schema")
	}
	return parameters, fault
}

// parseURL reads the part after the scheme: user:password@host:port,host:port/name?parameter=value&…
func parseURL(rest string) (map[string]string, *AddressFault) {
	parameters := map[string]string{}
	if end := strings.IndexAny(rest, "@/"); end >= 0 && rest[end] == '@' && !hasKnownParameters(rest[:end]) {
		user, password, _ := strings.Cut(rest[:end], ":")
		var isUserValid, isPasswordValid bool
		parameters["user"], isUserValid = decodePercent(user)
		parameters["password"], isPasswordValid = decodePercent(password)
		if !isUserValid || !isPasswordValid {
			return nil, invalidPercent
		}
		rest = rest[end+1:]
	}
	end := strings.IndexAny(rest, "/?")
	if end < 0 {
		end = len(rest)
	}
	hosts := rest[:end]
	name, query, _ := strings.Cut(rest[end:], "?")
	name = strings.TrimPrefix(name, "/")
	switch {
	case strings.Contains(hosts, "@"):
		return nil, &AddressFault{"has an @ in its user or password", "Write %40 for @ there."}
	case strings.Contains(name, ";") && strings.Contains(name, "="):
		return nil, semicolonForm
	case strings.HasSuffix(hosts+name, ";"), strings.HasSuffix(hosts+name, ","), strings.TrimRight(name, quotationMarks) != name:
		return nil, &AddressFault{
			"has an extra character at its end",
			"Remove the quotation mark, comma or semicolon at its end.",
		}
	case strayParameter.MatchString(name):
		return nil, &AddressFault{"has parameters after the database name, but no ?", "Write ?one=…&other=… after the name."}
	case hasPasswordParts(name), strings.Contains(query, "@") && !hasKnownParameters("?"+query):
		return nil, &AddressFault{
			"has a special character in its user or password",
			"Write %40 for @, %2F for /, %3F for ? and %23 for #.",
		}
	}
	if fault := parseHosts(parameters, hosts); fault != nil {
		return nil, fault
	}
	var ok bool
	if parameters["dbname"], ok = decodePercent(name); !ok {
		return nil, invalidPercent
	}
	return parameters, parseQuery(parameters, query)
}

// hasPasswordParts reports whether name, the path of the URL, contains a part of a password. A database's name may contain an @.
func hasPasswordParts(name string) bool {
	_, behind, _ := strings.Cut(name, "@")
	return strings.ContainsAny(behind, "/:@")
}

// hasKnownParameters reports whether text has a ? with known parameters behind it, and not a password with a question mark.
func hasKnownParameters(text string) bool {
	_, query, found := strings.Cut(text, "?")
	if !found {
		return false
	}
	for pair := range strings.SplitSeq(query, "&") {
		name, _, isPair := strings.Cut(pair, "=")
		if !isPair || !isKnownParameter(strings.ToLower(name)) {
			return false
		}
	}
	return true
}

// parseHosts reads "one:5433,[::1],two" into the parameters host and port.
func parseHosts(parameters map[string]string, list string) *AddressFault {
	var hosts, ports []string
	for address := range strings.SplitSeq(list, ",") {
		host, port := address, ""
		if colon := strings.LastIndex(address, ":"); colon > strings.LastIndex(address, "]") {
			host, port = address[:colon], address[colon+1:]
		}
		name, ok := decodePercent(host)
		bracketed := bracketedIP.MatchString(name)
		switch {
		case !ok:
			return invalidPercent
		case !digitsOnly.MatchString(port):
			return &AddressFault{
				"has no valid port number",
				"Is the @ before the host missing, or does the password need %? The form is postgres://user:password@host:5432/name.",
			}
		case !bracketed && !strings.HasPrefix(name, "/") && !strings.HasPrefix(name, "@") && !hostNamePattern.MatchString(name):
			return &AddressFault{"has no valid host name", addressFormHint}
		case bracketed:
			name = name[1 : len(name)-1]
		}
		hosts, ports = append(hosts, name), append(ports, port)
	}
	parameters["host"], parameters["port"] = strings.Join(hosts, ","), strings.Join(ports, ",")

	return nil
}

// ampersandUnescaper decodes the & of HTML and JSON.
var ampersandUnescaper = strings.NewReplacer("&amp;", "&", `\u0026`, "&")

func parseQuery(parameters map[string]string, query string) *AddressFault {
	for pair := range strings.SplitSeq(ampersandUnescaper.Replace(query), "&") {
		if pair == "" {
			continue
		}
		name, value, _ := strings.Cut(pair, "=")
		name, isNameValid := decodePercent(name)
		value, isValueValid := decodePercent(value) // + stays +
		if !isNameValid || !isValueValid {
			return invalidPercent
		}
		if setting, ok := strings.CutPrefix(name, "options["); ok { // sqlx writes options like this
			parameters["options"] += " " + FormatOption(strings.TrimSuffix(setting, "]"), value)
			continue
		}
		if hasKnownParameters(value) && !strings.EqualFold(name, "password") {
			return &AddressFault{"has a second ? instead of &", "Write ?one=…&other=… after the database name."}
		}
		if !parameterNamePattern.MatchString(name) {
			return &AddressFault{"has an invalid parameter after its ?", "If the ? is part of the password, write %3F."}
		}
		parameters[strings.ToLower(name)] = value
	}
	return nil
}

func decodePercent(text string) (string, bool) {
	plain, err := url.PathUnescape(text)
	return plain, err == nil && !strings.Contains(plain, "\x00")
}

// parseKeywords reads "host=a password='b c'" like libpq, but accepts only known names, because the rest of a password with a blank looks
// like a name.
func parseKeywords(text string) (map[string]string, *AddressFault) {
	switch {
	case variableNamePattern.MatchString(text):
		return nil, &AddressFault{"looks like the name of a variable, not like an address", "Write the variable's value. In the configuration, write ${NAME}."}
	case !strings.Contains(text, "="):
		return nil, notAnAddress
	}
	parameters, commas := map[string]string{}, 0
	for rest := text; rest != ""; rest = strings.TrimSpace(rest) {
		name, after, _ := strings.Cut(rest, "=")
		name = strings.ToLower(strings.TrimSpace(name))
		value, left, ok := parseKeywordValue(strings.TrimLeftFunc(after, unicode.IsSpace))
		if strings.HasSuffix(value, ",") && name != "password" {
			commas++
		}
		if !ok || !isKnownParameter(name) || commas > 1 { // several commas separate the pairs
			return nil, &AddressFault{
				"is not valid",
				"Write postgres://user:password@host:5432/name. In the form host=… user=…, put values with blanks in 'quotes'.",
			}
		}
		parameters[name], rest = value, left
	}
	parameters["host"] = strings.TrimSuffix(parameters["host"], ",") // an empty host would mean this machine
	return parameters, nil
}

func parseKeywordValue(text string) (value, rest string, ok bool) {
	inQuotes := strings.HasPrefix(text, "'")
	var b strings.Builder
	for i := 0; i < len(text); i++ {
		switch c := text[i]; {
		case i == 0 && inQuotes:
		case c == '\\' && i+1 < len(text):
			i++
			b.WriteByte(text[i])
		case inQuotes && c == '\'', !inQuotes && strings.ContainsRune(" \t\r\n\f\v", rune(c)):
			return b.String(), text[i+1:], true
		default:
			b.WriteByte(c)
		}
	}
	return b.String(), "", !inQuotes
}
