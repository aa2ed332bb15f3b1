//go:build deploy

package deploytest

import (
	"net/http"
	"strings"
	"testing"

	"github.com/framedb/framedb/internal/test/testkit"
)

const (
	project     = "framedb-deploytest"
	clustersURL = "http://127.0.0.1:5000/v1/clusters"
	// cameraOfTheManual is replaced by the test's camera.
	cameraOfTheManual = "rtsp://192.0.2.7/main"
)

// newCompose returns a tree whose containers, volumes and images are removed when the test ends.
func newCompose(t *testing.T, tree string) deployment {
	t.Helper()
	s := newShell(t, tree, "COMPOSE_PROJECT_NAME="+project)
	return deployment{s, "docker compose exec -T framedb framedb"}
}

func (d deployment) removeComposeFinally() {
	d.finally("docker compose --profile app down --volumes --rmi local")
	d.finally("docker compose --profile app logs --tail 60")
}

func (d deployment) startCameraOnBridge() string {
	d.t.Helper()
	return d.startCamera(d.run("docker network inspect bridge --format '{{(index .IPAM.Config 0).Gateway}}'"))
}

// awaitAnswer waits until a request from the host gets a status.
func awaitAnswer(t *testing.T, url, token string, status int) {
	t.Helper()
	req, err := http.NewRequest(http.MethodGet, url, nil)
	if err != nil {
		t.Fatal(err)
	}
	req.Header.Set("Authorization", "Bearer "+token)

	testkit.Until(t, url+" answers "+http.StatusText(status), testkit.Holds(func() bool {
		res, err := http.DefaultClient.Do(req)
		if err != nil {
			return false
		}
		res.Body.Close()
		return res.StatusCode == status
	}))
}

// wantRevocation adds a token and takes it away. The manual's token survives a restart.
func (d deployment) wantRevocation() {
	d.t.Helper()
	token := d.run(d.framedb + " token create leaver --role admin 2>/dev/null")
	awaitAnswer(d.t, clustersURL, token, http.StatusOK)

	d.run(d.framedb + " token remove leaver")
	awaitAnswer(d.t, clustersURL, token, http.StatusUnauthorized)

	d.run("docker compose restart framedb")
	awaitAnswer(d.t, clustersURL, d.run("cat .secrets/token"), http.StatusOK)
}

func TestComposeFollowsTheManual(t *testing.T) {
	d := newCompose(t, "checkout")
	d.removeComposeFinally()

	d.follow("install.md", "Docker Compose")
	d.run("docker compose ps", "(healthy)")
	d.run(d.framedb+" version", d.run(*files+"/out/usr/bin/framedb version"))
	d.run(d.framedb + " status --check")

	d.fillFolder("files")
	d.follow("install.md", "Link a folder", "./docs:", "./files:")
	d.wantLinked()

	// A camera, a job and a second container.
	d.follow("install.md", "Your program beside it", cameraOfTheManual, d.startCameraOnBridge())
	d.await("docker compose logs app", "measured files: 1", "gate: 640x360")
	d.storeObject()
	d.wantWorking()
	d.runProgram("docker compose run --rm -T app python", "as-agent")
	d.runProgram("docker compose run --rm -T --user 0 app python", "as-root")

	// S3 has its own way to sign requests, so it refuses this one.
	awaitAnswer(t, "http://127.0.0.1:5003/archive", "none", http.StatusBadRequest)

	// The program goes on after the agent's restart.
	d.wantRevocation()
	d.wantWorking()
	d.await("docker compose logs --since 2s app", "gate: 640x360")

	d.run("docker compose kill framedb && docker compose up -d --wait framedb")
	d.wantWorking()
	d.wantLinked()

	d.run(d.framedb + " demo --frames 25 --replicas 1")

	// A cluster's default max_memory is a quarter of a limit that comes later.
	d.run("docker update --memory 2g --memory-swap 2g $(docker compose ps --quiet framedb)")
	d.await(d.framedb+" cluster info cameras -o json", "536870912")
	d.run(d.framedb + " cluster update cameras --max-memory 4GiB")
	d.await(d.framedb+" doctor || true", "would be killed")

	d.follow("install.md", "Remove it")
	d.run("cat files/small", "two words")
	filter := " --quiet --filter label=com.docker.compose.project=" + project
	if left := d.run("docker ps --all" + filter + "; docker volume ls" + filter); left != "" {
		t.Errorf("got %q after the removal, want no container and no volume", strings.Fields(left))
	}
}

func TestComposeUpgradesTheRelease(t *testing.T) {
	before, now := newCompose(t, "release"), newCompose(t, "checkout")
	now.removeComposeFinally()

	// The release is compiled already, so its folder takes the place of the stage that would do that.
	before.run("docker build -f deploy/Dockerfile --target standalone --build-context build=. -t " + project + "-framedb .")

	before.follow("install.md", "Docker Compose")
	before.run(before.framedb + " camera add gate " + before.startCameraOnBridge() + " --record archive")
	before.storeObject()
	before.wantWorking()

	// `git pull` leaves the user's own files in the checkout.
	now.run("sudo cp -a " + before.dir + "/.secrets . && docker compose up -d --build --wait")
	now.run(now.framedb+" version", now.run(*files+"/out/usr/bin/framedb version"))
	now.wantWorking()

	// The new compose.yaml has no file of tokens, so the changelog moves the release's token into the agent.
	awaitAnswer(t, clustersURL, now.run("cat .secrets/token"), http.StatusUnauthorized)
	now.run(now.run("grep -o 'docker compose exec [^`]* --from-file [^`]*' docs/CHANGELOG.md"))
	now.wantRevocation()
	now.wantWorking()
}
