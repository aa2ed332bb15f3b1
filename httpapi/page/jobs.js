// The jobs of a bucket, and one job with its objects in work and its failures.
import { empty, facts, h, head, replaceIfChanged, state, table } from './dom.js';
import { Failure, get, path, sleep } from './api.js';
import { button } from './dialog.js';
import { poll, pollNow } from './poll.js';
import { count, date, number, sentence, shell, time } from './format.js';

const link = (...parts) => `#/jobs/${path(...parts)}`;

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
	if (j.left) return state('warning', 'No workers');
	return j.failed ? state('wrong', 'Finished with failures') : state('ok', 'Finished');
}

const bar = (j) => h('progress', { max: j.done + j.failed + j.left || 1, value: j.done + j.failed, 'aria-label': `Progress of ${j.name}` });

function list(bucket) {
	const body = h('div', h('p.none', 'Counting the objects …'));
	const refresh = watch(bucket ? `v1/jobs?bucket=${path(bucket)}` : 'v1/jobs', (answer) => {
		if (answer instanceof Failure) return replaceIfChanged(body, answer.message, () => empty('The jobs cannot be read', answer.message));
		replaceIfChanged(body, JSON.stringify(answer), () => [
			answer.unreachable && h('p', state('warning', `The jobs of ${answer.unreachable.join(', ')} are missing, because those buckets do not answer.`)),
			answer.jobs.length ? jobTable(answer.jobs) : empty('There are no jobs yet', 'A job processes each object of a folder, and keeps the results beside it.', `framedb job run ${shell(`${bucket || 'corpus'}/docs/`)} words -- wc -w`),
		]);
		return answer.jobs.some((j) => j.workers);
	});
	return [head(bucket ? `Jobs of ${bucket}` : 'Jobs', refresh), body];
}

const jobTable = (all) => h('div.panel', table('Jobs', [['Job'], ['Folder'], ['Progress', 'wide'], ['Done', 'n'], ['Left', 'n'], ['Failed', 'n'], ['State', 'wide']],
	all.map((j) => [h('a', { href: link(j.bucket, j.name) }, j.name), `${j.bucket}/${j.folder}`, bar(j), number(j.done), number(j.left), number(j.failed), stateOf(j)])));

function job(bucket, name) {
	// The failures are drawn apart from the counts, so that a traceback stays open and selected.
	const [summary, work, failures] = [h('div', h('p.none', 'Counting the objects …')), h('div'), h('div')];
	const refresh = watch(`v1/jobs/${path(bucket, name)}`, (answer) => {
		const j = answer instanceof Failure ? {} : answer;
		const keyOf = (o) => (o.bucket === bucket ? o.key : `${o.bucket}/${o.key}`);
		replaceIfChanged(summary, answer.message ?? JSON.stringify({ ...j, in_work: null }), () => (j.name ? summaryOf(j) : empty('The job cannot be read', answer.message)));
		replaceIfChanged(work, JSON.stringify(j.in_work ?? []), () => j.in_work && [h('h2', 'In work'),
			h('div.panel', table('In work', [['Object', 'most'], ['Node'], ['For', 'n']], j.in_work.map((w) => [keyOf(w), w.node, time(Math.round(w.running_ms / 1000))])))]);
		replaceIfChanged(failures, JSON.stringify([j.failures, j.failed]), () => j.failures && failuresOf(j, keyOf, failures));
		return j.workers > 0;
	});
	return [head(`Job ${name}`, h('a', { href: link(bucket) }, `All jobs of ${bucket}`), refresh), summary, work, failures];
}

function summaryOf(j) {
	const read = j.read_locally + j.read_remotely;
	return h('div.panel.job', bar(j), facts([
		['State', stateOf(j)],
		['Objects', `${number(j.done)} done, ${number(j.left)} left, ${number(j.failed)} failed`],
		['Folder', `${j.bucket}/${j.folder}`],
		j.include && ['Only', j.include.join(', ')],
		['Version', j.version],
		read > 0 && ['Read on their own node', `${Math.floor(100 * j.read_locally / read)} %`],
	]));
}

// failuresOf keeps those tracebacks open that are open in `shown`.
function failuresOf(j, keyOf, shown) {
	const opened = new Set([...shown.querySelectorAll('details[open]')].map((d) => d.dataset.key));
	const failure = (f) => h('div.failure', h('h3', keyOf(f)), h('p.cause', f.message), h('p.hint', sentence(`${f.node ? `on ${f.node}, ` : ''}${date(f.time)}`)),
		f.traceback && h('details', { 'data-key': keyOf(f), open: opened.has(keyOf(f)) }, h('summary', 'Traceback'), h('pre.meta', f.traceback)));
	return [h('h2', 'Failures'), h('div.panel.job', j.failures.map(failure)),
		h('p.hint', j.failed > j.failures.length && `These are ${j.failures.length} of ${number(j.failed)}. `, 'To try them again: ', h('code', `framedb job retry ${shell(j.bucket)} ${shell(j.name)}`))];
}
