package cli

func testJobSteps(fx jobFixture) {
	fx.put("corpus/doses/a", "50")
	fx.run("job run corpus/doses/ kinds -- echo dose", 0)
	fx.run("job run corpus/doses/ plain --after kinds --content-type text/plain -- echo {source}", 0)
	fx.run("job results corpus plain", 0, `"value":"\{source\}\\n"`)

	const copied = "job run corpus copied --after plain --source --content-type text/plain -- cat {source}"
	fx.run(copied, 0, "!earlier steps")

	fx.put("corpus/doses/a", "5")
	fx.run("job run corpus/doses/ kinds -- echo dose", 0)
	fx.put("corpus/doses/b", "1")

	const lack = `earlier steps have no result for 1 object \(1 left, 0 failed\): see framedb .*job status corpus kinds`
	fx.run(copied, 0, `copied +1 +0 +0 +1`, lack)
	fx.run("job status corpus copied", 0, "earlier steps lack 1", lack)
	fx.run("job results corpus copied", 4, `\{"key":"results/plain/results/kinds/doses/a","value":"5"\}`, "is unfinished")

	fx.run("job run corpus bad --after kinds --source -- cat", 2, `--source: give the command an argument \{source\}`)
	fx.run("job run corpus bad --after a/b -- cat", 2, "--after: ")
	fx.run("job run corpus/other/ bad --after kinds -- cat", 2, "give only the bucket")
	fx.run("job run corpus bad --after never -- cat", 3, "run that job first")
	fx.run("job status corpus bad", 3)
}
