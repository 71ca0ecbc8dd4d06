// Command scannererr reports loops over a bufio.Scanner that ignore its error. golangci-lint lacks this analyzer.
package main

import (
	"golang.org/x/tools/go/analysis/passes/scannererr"
	"golang.org/x/tools/go/analysis/singlechecker"
)

func main() {
	singlechecker.Main(scannererr.Analyzer)
}
