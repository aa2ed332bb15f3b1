package security

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/framedb/framedb/internal/lib/peerauth"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
	"github.com/framedb/framedb/raftstore/peer"
)

// newServers prepares agents as an operator gets them: not in dev mode, and without a password or any token.
func newServers(t *testing.T, size int) *agenttest.Deployment {
	d := agenttest.NewDeployment(t, size, "FRAMEDB_NODE_TAG=site")
	for _, a := range d.Agents {
		agenttest.Must(t, os.Remove(a.PasswordFile()))
		a.ViaSocket = true
	}
	return d
}

// startServers starts the agents that are down, and waits until each knows all.
func startServers(d *agenttest.Deployment) {
	d.T.Helper()
	for _, a := range d.Agents {
		if !a.Running() {
			agenttest.Must(d.T, a.Start("--dev=false"))
		}
	}
	d.StartReady()
}

func TestAgentWithoutTheSecretStoresNothing(t *testing.T) {
	t.Parallel()
	a := agenttest.New(t)

	said := a.RunFailing("--join", "127.0.0.1:1")
	agenttest.Must(t, agenttest.ContainsAll(said, "secret_file", a.SecretFile()+" is missing", "Copy it", "/dev/urandom"))
	if left, _ := filepath.Glob(filepath.Join(a.Dir, "*")); len(left) != 1 {
		t.Errorf("got %v, want only the lock", left)
	}

	agenttest.WriteLine(t, a.SecretFile(), "too-short")
	agenttest.Must(t, agenttest.ContainsAll(a.RunFailing(), "secret_file", "at least 16"))
}

func TestStrangerGetsNothingFromGossipOrRaft(t *testing.T) {
	t.Parallel()
	d := agenttest.NewDeployment(t, 1)
	d.StartReady()
	ours := d.Agents[0]

	stranger := d.Add("stranger")
	agenttest.Must(t, os.Remove(stranger.PasswordFile()))
	agenttest.WriteLine(t, stranger.SecretFile(), "the-secret-of-a-stranger")
	agenttest.Must(t, stranger.Start())
	stranger.AwaitOutput("status", 5, "another secret", "secret_file")
	for _, a := range d.Agents {
		testkit.Eventually(t, func() error { return agenttest.ContainsAll(a.Log.All(), "another secret") })
	}

	for secret, want := range map[string]bool{agenttest.Secret: true, agenttest.Password: false} {
		parsed, err := peerauth.ParseSecret(secret)
		agenttest.Must(t, err)
		network, err := peerauth.NewNetwork(parsed)
		agenttest.Must(t, err)
		if got := raftAnswers(ours, network); got != want {
			t.Errorf("with %s, Raft answers: got %v, want %v", secret, got, want)
		}
	}
	if raftAnswers(ours, peer.TCP{}) {
		t.Error("Raft answers in plaintext")
	}

	status, err := ours.Client().Status(t.Context())
	if err != nil || len(status.Members) != 1 {
		t.Errorf("got the members %+v and %v, want one", status.Members, err)
	}
	if _, err := os.Stat(stranger.PasswordFile()); err == nil {
		t.Error("the stranger has stored a password")
	}
}

// raftAnswers reports whether the Raft port accepts the preface of an agent.
func raftAnswers(a *agenttest.Agent, network peer.Network) bool {
	conn, err := network.Dial(a.T.Context(), a.Raft())
	if err != nil {
		return false
	}
	defer conn.Close()

	agenttest.Must(a.T, conn.SetDeadline(time.Now().Add(time.Minute)))
	answer := []byte{1}
	_, _ = io.WriteString(conn, "FDB\x01C\x07framedb\x01x\x00\x00") // a failure shows in the answer
	_, err = conn.Read(answer)
	return err == nil && answer[0] == 0
}

func TestServersNeedOnlyTheSecretAndCanChangeIt(t *testing.T) {
	t.Parallel()
	d := newServers(t, 3)
	startServers(d)
	n1, n2, n3 := d.Agents[0], d.Agents[1], d.Agents[2]
	password := n1.Password()
	if n2.Password() != password || n3.Password() != password {
		t.Fatal("the founders have different passwords")
	}

	// Each command goes through an agent that must forward it, or fetch the file from another.
	content := strings.Repeat("large enough for a file ", 30_000)
	n1.Framedb("bucket create corpus --node n2", 0)
	n1.Framedb("object put corpus/a "+agenttest.File(t, content), 0)
	n1.Framedb("bucket move corpus --to n3", 0)
	testkit.Until(t, "the old folder is deleted", testkit.Holds(func() bool {
		left, _ := filepath.Glob(filepath.Join(n2.BodiesDir(), "corpus.*"))
		return len(left) == 0
	}))
	awaitObject(n1, content+"\n")

	for _, a := range d.Agents {
		a.MustStop()
	}
	for _, a := range d.Agents {
		agenttest.WriteLine(t, a.SecretFile(), "the-next-secret-of-the-deployment")
	}

	// The replacement of a server looks like a founder, but the new secret gives another password.
	n2.LoseDisk()
	startServers(d)
	if got := n2.Password(); got != password || n1.Password() != password {
		t.Errorf("got the password %s, want the deployment's %s", got, password)
	}
	awaitObject(n2, content+"\n")

	for _, a := range d.Agents {
		if said := a.Log.All(); strings.Contains(said, "secret-of-the-deployment") || strings.Contains(said, password) {
			t.Errorf("the log of %s has the secret or the password", a.Name)
		}
	}
}

func awaitObject(a *agenttest.Agent, want string) {
	a.T.Helper()
	testkit.Eventually(a.T, func() error {
		res, got, err := a.Request("GET", "/v1/framedbs/corpus/objects/a", nil, nil)
		if err == nil && !bytes.Equal(got, []byte(want)) {
			err = fmt.Errorf("got %s %.200s, want the object", res.Status, got)
		}
		return err
	})
}

func TestStandaloneAgentGeneratesTheSecretOnlyWhileItIsAlone(t *testing.T) {
	t.Parallel()
	first := agenttest.Start(t)
	if info, err := os.Stat(first.SecretFile()); err != nil || info.Mode().Perm() != 0o600 {
		t.Fatalf("got %v and %v, want a file with the mode 0600", info, err)
	}

	// Data of an earlier version has no secret either.
	first.MustStop()
	agenttest.Must(t, os.Remove(first.SecretFile()))
	first.StartReady()

	second := first.Deployment().Add("second")
	agenttest.Must(t, os.Remove(second.PasswordFile()))
	first.Deployment().StartReady()
	if got, want := second.Password(), first.Password(); got != want {
		t.Errorf("got the password %s, want the first agent's %s", got, want)
	}

	first.MustStop()
	agenttest.Must(t, os.Remove(first.SecretFile()))
	first.WithoutSecret = true
	agenttest.Must(t, agenttest.ContainsAll(first.RunFailing(), "is missing", "Copy it"))
}
