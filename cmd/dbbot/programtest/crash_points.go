package programtest

import (
	"context"
	"os"
	"strings"
	"sync/atomic"
	"syscall"

	"github.com/dbbot/dbbot/ops"
)

// The crash tests run the program in separate processes and kill them. This test binary is the program if AsProgramVariable is set.
const (
	CrashPointVariable = "DBBOT_TEST_CRASH_AT" // the step at which the program kills itself; "a>b" means the first b after an a
	StepsFileVariable  = "DBBOT_TEST_STEPS"    // a file to which the program writes each step that it reaches
	maxSteps           = 10_000                // limits the number of lines in that file
)

// withCrashAt kills the program without any cleanup when it reaches the step that the environment names.
func withCrashAt(ctx context.Context) context.Context {
	at, into := os.Getenv(CrashPointVariable), os.Getenv(StepsFileVariable)
	if at == "" && into == "" {
		return ctx
	}
	steps := make(chan string, maxSteps)
	if into != "" {
		go writeSteps(into, steps)
	}
	first, then, hasFirst := strings.Cut(at, ">")
	if !hasFirst {
		first, then = "", at
	}
	var armed atomic.Bool
	armed.Store(first == "")
	return ops.WithCrashPoints(ctx, func(step string) {
		if step == first {
			armed.Store(true)
		}
		if then != "" && step == then && armed.Load() {
			_ = syscall.Kill(os.Getpid(), syscall.SIGKILL)
			select {} // this goroutine must do nothing more until the signal arrives
		}
		select {
		case steps <- step:
		default:
		}
	})
}

func writeSteps(path string, steps <-chan string) {
	file, err := os.OpenFile(path, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		panic(err)
	}
	for step := range steps {
		if _, err := file.WriteString(step + "\n"); err != nil {
			panic(err)
		}
	}
}
