// The jobs of a bucket, and one job with its objects in work, its failures and its results.
import { announce, empty, facts, h, head, replaceIfChanged, state, table } from './dom.js';
import { Failure, get, path, sleep } from './api.js';
import { button } from './dialog.js';
import { poll, pollNow, viewSignal } from './poll.js';
import { folderAddress, openViewer } from './preview.js';
import { causeOf, jobAddress as link, outcomesOf } from './results.js';
import { resultsOf } from './search.js';
import { count, number, shell, time } from './format.js';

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

const folderOf = (j) => j.directory ?? `${j.bucket}/${j.folder}`;

export const jobTable = (all) => h('div.panel', table('Jobs', [['Job'], ['Folder'], ['Progress', 'wide'], ['Done', 'n'], ['Left', 'n'], ['Failed', 'n'], ['State', 'wide']],
	all.map((j) => [h('a', { href: link(j.bucket, j.name) }, j.name), folderOf(j), bar(j), number(j.done), number(j.left), number(j.failed), stateOf(j)])));

function job(bucket, name) {
	// The failures are drawn apart from the counts, so that a traceback stays open and selected.
	const [summary, work, failures] = [h('div', h('p.none', 'Counting the objects …')), h('div'), h('div')];
	const results = resultsOf(bucket, name);
	const refresh = watch(`v1/jobs/${path(bucket, name)}`, (answer) => {
		const j = answer instanceof Failure ? {} : answer;
		const linkTo = (o) => h('button', { type: 'button', class: 'link', onclick: () => openObject(o, name, results.restart) },
			o.bucket === bucket ? o.key.slice(j.directory ? j.folder.length : 0) : `${o.bucket}/${o.key}`);

		replaceIfChanged(summary, answer.message ?? JSON.stringify({ ...j, in_work: null }), () => (j.name ? summaryOf(j) : empty('The job cannot be read', answer.message)));
		replaceIfChanged(work, JSON.stringify(j.in_work ?? []), () => j.in_work && h('div.panel.part',
			table('In work', [['In work', 'most'], ['Node'], ['For', 'n']], j.in_work.map((w) => [linkTo(w), w.node, time(Math.round(w.running_ms / 1000))]))));
		replaceIfChanged(failures, JSON.stringify([j.failures, j.failed]), () => j.failures && failuresOf(j, linkTo, failures));
		if (j.name) results.update(j);
		return j.workers > 0;
	});

	return [head(`Job ${name}`, h('a', { href: link(bucket) }, `All jobs of ${bucket}`), refresh), h('div.parts', summary, work, failures), results];
}

// openObject shows an input of a job.
async function openObject({ bucket, key }, name, reload) {
	const outcome = (await outcomesOf(bucket, key, viewSignal())).find((o) => o.job === name);
	if (outcome) openViewer({ items: [outcome] }, 0, reload); else announce(`${key} has been deleted.`);
}

function summaryOf(j) {
	const read = j.read_locally + j.read_remotely;
	return h('div.panel.job', bar(j), facts([
		['State', stateOf(j)],
		['Objects', `${number(j.done)} done, ${number(j.left)} left, ${number(j.failed)} failed`],
		['Folder', h('a', { href: folderAddress(j.bucket, j.folder) }, folderOf(j))],
		j.include && ['Only', j.include.join(', ')],
		j.exclude && ['Without', j.exclude.join(', ')],
		['Version', j.version],
		read > 0 && ['Read on their own node', `${Math.floor(100 * j.read_locally / read)} %`],
	]));
}

// failuresOf keeps those tracebacks open that are open in `shown`.
function failuresOf(j, linkTo, shown) {
	const opened = new Set([...shown.querySelectorAll('details[open]')].map((d) => d.dataset.key));
	const failure = (f) => h('div.failure', h('h3', linkTo(f)), causeOf(f, opened.has(`${f.bucket}/${f.key}`)));

	return h('div.panel.job.part', h('h2', count(j.failed, 'failure')),
		h('p.hint', j.failed > j.failures.length && `These are ${j.failures.length} of them. `, 'To try them again: ', h('code', `framedb job retry ${shell(j.bucket)} ${shell(j.name)}`)),
		j.failures.map(failure));
}
