// The jobs of a bucket, and one job with its objects in work, its failures and its results.
import { empty, facts, h, head, replaceIfChanged, state, table } from './dom.js';
import { Failure, get, path, session, sleep } from './api.js';
import { button } from './dialog.js';
import { noteDirectory, shownFiles, shownKey } from './directories.js';
import { failuresOf } from './failures.js';
import { agentProblems, ownJobs } from './ownjobs.js';
import { poll, pollNow } from './poll.js';
import { folderAddress } from './preview.js';
import { jobAddress as link } from './results.js';
import { Results } from './search.js';
import { count, number, sentence, shell, time } from './format.js';

export const jobs = (bucket = '', name = '') => (name ? job(bucket, name) : list(bucket));

// watch reads url again and again, and passes the answer or the refusal to draw. draw returns whether workers are
// connected. Without them, each answer costs a listing, so the view spends at most a twentieth of its time on that.
// It returns a button that reads at once.
function watch(url, draw) {
	let wake;
	poll(0, async (signal) => {
		const began = performance.now();
		wake = new AbortController();
		const answer = await get(url, { signal, timeout: 600000 }).catch((e) => {
			if (e instanceof Failure && e.code) return e;
			throw e;
		});
		const isRunning = draw(answer);
		await sleep(Math.max(isRunning ? 1000 : 15000, 20 * (performance.now() - began)), signal, wake.signal);
	});
	return button('Refresh', () => { wake?.abort(); pollNow(); });
}

function stateOf(j) {
	if (j.paused) return state('warning', `Paused: ${j.paused}`);
	if (j.unreachable) return state('warning', `Not counted, because unreachable: ${j.unreachable.join(', ')}`);
	if (j.workers) return state('ok', `${j.counting ? 'Counting' : 'Running'}, ${count(j.workers, 'worker')}`);
	if (j.stopped) return [state('wrong', 'A worker was stopped'), h('small.reason.cause', sentence(j.stopped))];
	if (j.left) return state('warning', session.personal ? 'Unfinished: run it again' : 'No workers');
	return j.failed ? state('wrong', 'Finished with failures') : state('ok', 'Finished');
}

function bar(j) {
	const { done, failed, left } = j.parts ?? j;
	return h('progress', { max: done + failed + left || 1, value: done + failed, 'aria-label': `Progress of ${j.name}` });
}

const countsOf = (n) => `${number(n.done)} done, ${n.estimated ? 'about ' : ''}${number(n.left)} left, ${number(n.failed)} failed`;

function list(bucket) {
	const body = h('div', h('p.none', 'Counting the objects …'));
	const refresh = watch(bucket ? `v1/jobs?bucket=${path(bucket)}` : 'v1/jobs', (answer) => {
		if (answer instanceof Failure) return replaceIfChanged(body, answer.message, () => empty('The jobs cannot be read', answer.message));
		replaceIfChanged(body, JSON.stringify(answer), () => [
			answer.unreachable && h('p', state('warning', `The jobs of ${answer.unreachable.join(', ')} are missing, because those buckets do not answer.`)),
			session.personal ? ownJobs(answer.jobs, bar, stateOf) : allJobs(answer.jobs, bucket),
		]);
		return answer.jobs.some((j) => j.workers);
	});
	if (session.personal) return [head(bucket ? 'Jobs' : 'Your jobs', refresh), agentProblems(), body];
	return [head(bucket ? `Jobs of ${bucket}` : 'Jobs', refresh), body];
}

function allJobs(all, bucket) {
	if (all.length) return jobTable(all);
	return empty('There are no jobs yet', 'A job processes each object of a folder, and keeps the results beside it.', `framedb job run ${shell(`${bucket || 'corpus'}/docs/`)} words -- wc -w`);
}

const folderOf = (j) => j.directory ?? `${j.bucket}/${j.folder}`;

export const jobTable = (all) => h('div.panel', table('Jobs', [['Job'], ['Folder'], ['Progress', 'wide'], ['Done', 'n'], ['Left', 'n'], ['Failed', 'n'], ['State', 'wide']],
	all.map((j) => [h('a', { href: link(j.bucket, j.name) }, j.name), folderOf(j), bar(j), number(j.done), number(j.left), number(j.failed), stateOf(j)])));

function job(bucket, name) {
	// The failures are drawn apart from the counts, so that a traceback stays open and selected.
	const [summary, work, failures] = [h('div', h('p.none', 'Counting the objects …')), h('div'), h('div')];
	const results = new Results(bucket, name, drawFailures);
	const linkTo = (o) => h('button.link', { type: 'button', onclick: () => results.open(o) }, o.bucket === bucket ? shownKey(bucket, o.key) : `${o.bucket}/${o.key}`);
	const others = h('a', { href: link(bucket) }, `All jobs of ${bucket}`);
	let j = {};

	function drawFailures() {
		const version = JSON.stringify([j.failures, j.failed, results.causes.total]);
		replaceIfChanged(failures, version, () => j.failed > 0 && failuresOf(j, results.causes, linkTo, failures));
	}

	const refresh = watch(`v1/jobs/${path(bucket, name)}`, (answer) => {
		j = answer instanceof Failure ? {} : answer;
		noteDirectory(bucket, j.directory);
		if (j.directory) others.textContent = 'All jobs of this directory';

		replaceIfChanged(summary, answer.message ?? JSON.stringify({ ...j, in_work: null }), () => (j.name ? summaryOf(j) : empty('The job cannot be read', answer.message)));
		replaceIfChanged(work, JSON.stringify(j.in_work ?? []), () => j.in_work && h('div.panel.part',
			table('In work', [['In work', 'most'], ['Node'], ['For', 'n']], j.in_work.map((w) => [linkTo(w), w.node, time(Math.round(w.running_ms / 1000))]))));
		drawFailures();
		if (j.name) results.update(j);
		return j.workers > 0;
	});

	return [head(`Job ${name}`, others, refresh), h('div.parts', summary, work, failures), results.el];
}

function summaryOf(j) {
	const read = j.read_locally + j.read_remotely;
	return h('div.panel.job', bar(j), facts([
		['State', stateOf(j)],
		j.parts && [j.parts.unit === 'rows' ? 'Rows' : 'Frames', countsOf(j.parts)],
		j.parts?.left_ms > 0 && !j.paused && ['Time left', time(Math.ceil(j.parts.left_ms / 1000))],
		['Objects', countsOf(j)],
		['Folder', h('a', { href: folderAddress(j.bucket, j.folder) }, folderOf(j))],
		(j.kind || j.include) && ['Only', [j.kind && `${j.kind} files`, ...(j.include ?? [])].filter(Boolean).join(', ')],
		j.files && ['Files', shownFiles(j)],
		j.exclude && ['Without', j.exclude.join(', ')],
		j.left_out && ['Left out', j.left_out],
		j.unmatched && ['Patterns', j.unmatched.split('\n').map((line) => state('warning', sentence(line)))],
		['Version', j.version],
		read > 0 && !j.directory && ['Read on their own node', `${Math.floor(100 * j.read_locally / read)} %`],
	]));
}
