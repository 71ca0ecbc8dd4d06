# golangci-lint run reports only lines that are newer than this commit, because some older ones fail errcheck and lll.
# bash .ci/run lint also applies all other linters to every line.
version: "2"

issues:
  new-from-rev: c22b9bf71be738bd5c37dc6e265046e27662d96e
  max-issues-per-linter: 0
  max-same-issues: 0

formatters:
  enable: [gofumpt]

linters:
  default: none
  enable:
    - bodyclose
    - errcheck
    - errorlint
    - funlen
    - govet
    - ineffassign
    - lll
    - misspell
    - revive
    - rowserrcheck
    - staticcheck
    - unused

  settings:
    errcheck:
      exclude-functions: [fmt.Fprint, fmt.Fprintf, fmt.Fprintln] # they write to a terminal or into memory
    errorlint:
      errorf: false # some errors hide their cause on purpose
    funlen:
      lines: 80
      statements: -1
      ignore-comments: true
    lll:
      line-length: 120
      tab-width: 4
    misspell:
      ignore-rules: [accidentaly, accidently] # people type these words
    revive:
      rules:
        - name: file-length-limit
          arguments: [{max: 400}]
        - name: line-length-limit # for lines that are too old for lll
          arguments: [160]
          exclude: [TEST]
    staticcheck:
      # QF are matters of taste: a negated conjunction is often nearer to the rule that it states.
      checks: [all, -QF*, -ST1000, -ST1003, -ST1016, -ST1020, -ST1021, -ST1022]

  exclusions:
    rules:
      - path: _test\.go # tests of did-you-mean consist of misspelt words
        linters: [misspell]
      # Teams have X25519 keys, and Debian's age cannot open a backup with a post-quantum key.
      - text: 'SA1019: filippo\.io/age\.(GenerateX25519Identity|ParseRecipients) '
        linters: [staticcheck]
