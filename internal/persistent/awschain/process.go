package awschain

import (
	"context"
	"os"
	"os/exec"
	"slices"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials/processcreds"
	"github.com/prometheus/procfs"
)

// pipeGrace is how long a program that a credential_process has left behind may keep its output open.
const pipeGrace = time.Second

// processOf returns the credential_process with which the chain begins, or "". isSource says that a role follows it.
func processOf(cfg aws.Config) (command string, isSource bool) {
	chain, hasSources := cfg.Credentials.(aws.CredentialProviderSource)
	if !hasSources || !slices.Contains(chain.ProviderSources(), aws.CredentialSourceProcess) {
		return "", false
	}

	_, profile := sourcesOf(cfg)
	for profile.Source != nil {
		profile = *profile.Source
	}
	return profile.CredentialProcess, !isProcess(cfg.Credentials)
}

func isProcess(p aws.CredentialsProvider) bool {
	return aws.IsCredentialsProvider(p, (*processcreds.Provider)(nil))
}

// runProcess ends the command with ctx. The SDK's chain would kill only its shell, and wait for the shell's children.
func runProcess(ctx context.Context, command string) (aws.Credentials, error) {
	build := func(ctx context.Context) (*exec.Cmd, error) {
		cmd, err := processcreds.DefaultNewCommandBuilder{Args: []string{command}}.NewCommand(ctx)
		if err != nil {
			return nil, err
		}

		cmd.Cancel = func() error { return killTree(cmd.Process.Pid, childrenByParent()) }
		cmd.WaitDelay = pipeGrace
		return cmd, nil
	}
	return processcreds.NewProviderCommand(processcreds.NewCommandBuilderFunc(build)).Retrieve(ctx)
}

// killTree takes the place of a process group, in which the command could not prompt, and would miss Ctrl-C.
func killTree(pid int, children map[int][]int) error {
	process, err := os.FindProcess(pid)
	if err != nil {
		return err
	}
	defer process.Release()

	err = process.Kill()
	for _, child := range children[pid] {
		_ = killTree(child, children) // it may have ended
	}
	return err
}

// childrenByParent is empty on a system without /proc.
func childrenByParent() map[int][]int {
	children := map[int][]int{}
	all, _ := procfs.AllProcs()

	for _, process := range all {
		if stat, err := process.Stat(); err == nil {
			children[stat.PPID] = append(children[stat.PPID], process.PID)
		}
	}
	return children
}
