//go:build e2e && slow

package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"
)

// TestRecipeRecoversFromLostVoters runs the commands of docs/operations/disaster-recovery.md. One voter and one reader of
// four agents survive, and a new node waits.
func TestRecipeRecoversFromLostVoters(t *testing.T) {
	all := []labNode{1, 2, 3, 4}
	const replacement labNode = 5

	createAgentsNamespace(t)
	installAgents(t)
	addNodes(t, "", 4)
	before := awaitDeployment(t, all...)

	voters, reader := splitByVote(t, all)
	voter, lost := voters[0], voters[1:]
	inPod(t, reader.String(), "bucket create corpus --wait 2m", nil)
	inPod(t, reader.String(), "object put corpus/kept -", []byte("kept"))

	onNodes(t, "remove", lost)
	addNodes(t, "", replacement)
	eventually(t, time.Minute, "the leader is gone", func() error {
		s, err := statusOf(voter)
		if err == nil && s.Leader != "" {
			err = fmt.Errorf("got the leader %s", s.Leader)
		}
		return err
	})
	if out := inPod(t, voter.String(), "raft status", nil); !strings.Contains(out, lost[0].String()) {
		t.Errorf("got\n%s\nwant a list of the voters", out)
	}

	script := fmt.Sprintf("voter=%v readers=%v\n%s", voter, reader, recoveryRecipe(t))
	out, err := exec.Command("bash", "-e", "-c", script).CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s\n%s", err, out, state())
	}
	t.Logf("the recipe prints:\n%s", out)

	survivors := []labNode{min(voter, reader), max(voter, reader), replacement}
	if after := awaitDeployment(t, survivors...); after == before || strings.Count(string(out), "cluster "+after) != 2 {
		t.Errorf("got the deployment %s after %s, want the new one that both logs name", after, before)
	}
	for _, n := range lost {
		inPod(t, voter.String(), "node remove "+n.String(), nil)
	}
	awaitMembers(t, "voters", isVoter, survivors...)

	if got := inPod(t, replacement.String(), "object get corpus/kept -", nil); got != "kept" {
		t.Errorf("got %q, want the object from before the loss", got)
	}
}

// splitByVote returns the three voters of four agents, and the other one.
func splitByVote(t *testing.T, all []labNode) (voters []labNode, reader labNode) {
	t.Helper()
	names, err := membersWhere(all[0], isVoter)
	if err != nil || len(names) != 3 {
		t.Fatalf("got the voters %v, %v; want three", names, err)
	}

	for _, n := range all {
		if slices.Contains(names, n.String()) {
			voters = append(voters, n)
		} else {
			reader = n
		}
	}
	return voters, reader
}

// recoveryRecipe returns the manual's commands, apart from the first block, which names the nodes.
func recoveryRecipe(t *testing.T) string {
	t.Helper()
	page, err := os.ReadFile("../../../../docs/operations/disaster-recovery.md")
	if err != nil {
		t.Fatal(err)
	}

	_, section, _ := strings.Cut(string(page), "\n### Most voters are lost\n")
	section, _, _ = strings.Cut(section, "\n### ")
	blocks := regexp.MustCompile("(?s)```sh\n(.*?)```").FindAllStringSubmatch(section, -1)
	if len(blocks) != 3 {
		t.Fatalf("got %d blocks of commands, want 3", len(blocks))
	}
	return blocks[1][1] + blocks[2][1]
}
