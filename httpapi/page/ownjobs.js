// The first screen of a personal agent: the user's jobs, by directory.
import { empty, h, replaceIfChanged, state, table } from './dom.js';
import { get } from './api.js';
import { shownFiles } from './directories.js';
import { poll } from './poll.js';
import { jobAddress } from './results.js';
import { count, number } from './format.js';

const counted = (j) => j.parts ?? j;
const hasFailures = (j) => counted(j).failed + j.failed > 0 || Boolean(j.stopped);
const urgency = (jobs) => 4 * jobs.some((j) => j.workers) + 2 * jobs.some(hasFailures) + jobs.some((j) => j.left);

// ownJobs shows running jobs and failures first. bar and stateOf draw a job as the other lists do.
export function ownJobs(all, bar, stateOf) {
	if (!all.length) {
		return empty('There are no jobs yet', 'A job runs your function or command on each file of a directory, and keeps the results.',
			'python -c \'import framedb; framedb.job("./photos", "sizes").run(lambda photo: photo.size)\'', 'framedb job run ./docs words -- wc -w');
	}

	const byPlace = new Map();
	for (const j of all) {
		const place = j.directory ?? `Bucket ${j.bucket}`;
		byPlace.set(place, [...(byPlace.get(place) ?? []), j]);
	}
	const sorted = [...byPlace].sort(([a, ofA], [b, ofB]) => urgency(ofB) - urgency(ofA) || a.localeCompare(b));

	const columns = [['Job'], ['Progress', 'wide'], ['Done', 'n'], ['Left', 'n'], ['Failed', 'n'], ['State', 'wide']];
	const row = (j) => [nameOf(j), bar(j), doneOf(j), number(counted(j).left), failedOf(j), stateOf(j)];
	return [
		summaryOf(all),
		sorted.map(([place, jobs]) => h('section.place', h('h2', place), h('div.panel', table(`Jobs of ${place}`, columns, jobs.map(row))))),
	];
}

function summaryOf(all) {
	const [running, failing] = [all.filter((j) => j.workers).length, all.filter(hasFailures).length];
	return h('p.hint', [count(all.length, 'job'), running && `${number(running)} running`, failing && `${number(failing)} with failures`].filter(Boolean).join(', '));
}

function nameOf(j) {
	const [, earlier] = /^results\/([^/]+)\//.exec(j.folder) ?? [];
	const about = [shownFiles(j), earlier ? `after ${earlier}` : !j.directory && j.folder].filter(Boolean);
	return [h('a', { href: jobAddress(j.bucket, j.name) }, j.name), about.length > 0 && h('small.reason', about.join(', '))];
}

const doneOf = (j) => count(counted(j).done, j.parts?.unit.replace(/s$/, '') ?? 'file');

function failedOf(j) {
	const failed = counted(j).failed || j.failed;
	return failed ? h('a', { href: jobAddress(j.bucket, j.name), title: 'See the causes' }, number(failed)) : '0';
}

// agentProblems leads to the overview, but only while something there needs attention.
export function agentProblems() {
	const el = h('div');
	poll(8000, async (signal) => {
		const problems = (await get('v1/findings', { signal })).filter((f) => !f.notice).length;
		replaceIfChanged(el, problems, () => problems > 0 && h('p', state('wrong', h('a', { href: '#/overview' }, `The agent has ${count(problems, 'problem')} to solve`))));
	});
	return el;
}
