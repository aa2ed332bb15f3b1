// The grid of a job's objects with their results, and its filters.
import { Failure, get, path, retry } from './api.js';
import { card } from './cards.js';
import { button } from './dialog.js';
import { h, replaceIfChanged, state } from './dom.js';
import { count, number } from './format.js';
import { Grid } from './grid.js';
import { viewSignal } from './poll.js';
import { openViewer } from './preview.js';

const maxLabels = 200; // that the filter suggests

// Search asks the agent for one step after another. With a filter it goes on by itself, and else when more is needed.
class Search {
	searched = 0;
	unread = 0;
	isComplete = false;
	error = '';
	#next = '';
	#running = null; // aborts the steps

	constructor(url, filter, signal, onStep) { Object.assign(this, { url, filter, signal, onStep }); }
	get isFiltered() { return Object.keys(this.filter).length > 0; }
	get isRunning() { return Boolean(this.#running); }

	stop() { this.#running?.abort(); }

	async run() {
		if (this.#running || this.isComplete) return;
		this.#running = new AbortController();
		const signal = AbortSignal.any([this.signal, this.#running.signal]);
		this.error = '';
		this.onStep([]);

		let found = [];
		try {
			found = await this.#step(signal);
			while (this.isFiltered && !this.isComplete) {
				this.onStep(found.splice(0));
				found = await this.#step(signal);
			}
		} catch (e) {
			if (e instanceof Failure) this.error = e.message;
			else if (!signal.aborted) throw e;
		}
		this.#running = null;
		if (!this.signal.aborted) this.onStep(found);
	}

	async #step(signal) {
		const url = `${this.url}?${new URLSearchParams({ ...this.filter, after: this.#next })}`;
		const step = await retry(() => get(url, { signal, timeout: 60000 }));

		this.searched += step.searched;
		this.unread += step.unread ?? 0;
		this.#next = step.next;
		this.isComplete = !step.next;
		return step.outcomes;
	}
}

// resultsOf returns the element. Its method update takes the job's state, and restart reads the results again.
export function resultsOf(bucket, name) {
	const [progress, body, labels] = [h('div.progress', { role: 'status' }), h('div'), h('datalist', { id: 'labels' })];
	const label = h('input', { id: 'filter', name: 'label', type: 'search', list: 'labels', placeholder: 'Label', 'aria-label': 'Label', autocomplete: 'off' });
	const failed = h('input', { type: 'checkbox', onchange: restart });
	const suggested = new Set();
	let job, search, grid, ended;
	let finishedAtStart; // how many objects had a result or a failure when the search began

	const isOutdated = () => finishedAtStart !== job.done + job.failed;

	label.oninput = () => label.value || restart(); // the field's own button clears it without a change event
	label.onchange = () => {
		failed.checked = false;
		restart();
	};

	function suggest(found) {
		for (const text of found) {
			if (suggested.has(text) || suggested.size === maxLabels) continue;
			suggested.add(text);
			labels.append(h('option', { value: text }));
			label.placeholder = `Label, such as ${[...suggested][0]}`;
		}
	}

	function restart() {
		if (!job) return;
		ended?.abort();
		ended = new AbortController();
		const signal = AbortSignal.any([viewSignal(), ended.signal]);

		if (failed.checked) label.value = '';
		const filter = failed.checked ? { failed: true } : { ...(label.value && { label: label.value }) };
		finishedAtStart = job.done + job.failed;
		search = new Search(`v1/jobs/${path(bucket, name)}/outcomes`, filter, signal, (outcomes) => {
			if (outcomes.length || !search.isRunning) grid.add(outcomes);
			drawProgress();
		});

		const cardOf = (item, i) => card(item, {
			name: item.input.key.slice(job.folder.length), label: filter.label, onLabels: suggest, open: () => openViewer(grid, i, restart),
		});
		const more = () => search.isFiltered || search.error || search.run();
		grid = new Grid({ label: 'Results', cardOf, more, signal });
		body.replaceChildren(grid.el);
		search.run();
	}

	function drawProgress() {
		const { searched, unread, error, isComplete, isFiltered, isRunning } = search;
		const total = Math.max(searched, job.done + job.left + job.failed);
		const matches = search.filter.failed ? count(grid.items.length, 'failure') : `${number(grid.items.length)} with this label`;
		const extent = isComplete ? `all ${count(searched, 'object')}` : `${number(searched)} of ${count(total, 'object')}`;
		const text = isFiltered ? `${isRunning || isComplete ? 'Searched' : 'Stopped after'} ${extent}: ${matches}.` : count(total, 'object');
		const canGoOn = !isComplete && (isFiltered || error);

		// The buttons stay while the text changes, so that they can be clicked.
		replaceIfChanged(progress, [canGoOn, isRunning && isFiltered, isOutdated(), error].join(), () => [
			h('span'),
			error && state('warning', error),
			canGoOn && button(isRunning ? 'Stop' : 'Continue', () => (search.isRunning ? search.stop() : search.run())),
			isOutdated() && button('Show the new results', restart),
		]);
		progress.firstChild.textContent = unread ? `${text} ${count(unread, 'result')} could not be searched: too large or damaged.` : text;
	}

	const el = h('section', { hidden: true },
		h('div.head.filters', h('h2', 'Results'), progress, h('div.tools', label, labels, h('label', failed, 'Only failures'))), body);

	function update(latest) {
		job = latest;
		el.hidden = false;

		// The grid takes a job's last results by itself, unless the user is working with it.
		const isInUse = search?.isFiltered || scrollY > 0 || document.querySelector('dialog, .grid:focus-within');
		if (!search || (isOutdated() && !job.workers && !isInUse)) restart(); else drawProgress();
	}
	return Object.assign(el, { update, restart });
}
