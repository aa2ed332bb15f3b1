// The grid of a job's objects with their results, and its filters.
import { onQuery } from './address.js';
import { path, send } from './api.js';
import { card } from './cards.js';
import { button } from './dialog.js';
import { announce, h, replaceIfChanged, state } from './dom.js';
import { Causes, patternOf } from './failures.js';
import { chooseFailures, filter } from './filter.js';
import { count, number } from './format.js';
import { Grid } from './grid.js';
import { LabelCounts, labelControls } from './labels.js';
import { save } from './media.js';
import { viewSignal } from './poll.js';
import { outcomesOf } from './results.js';
import { Search } from './steps.js';
import { Viewer } from './viewer.js';

const countedAtOnce = 20000; // objects; counting reads each result, so the user decides about more
const csvTimeout = 3600e3; // milliseconds; the file begins when the agent has read all results

// Results is the lower part of a job's view. Its element is `el`.
export class Results {
	causes = new Causes();
	#job;
	#finishedAtStart; // how many objects had a result or a failure when the counting began
	#filter; // of the grid
	#grid;
	#search;
	#counting;
	#viewer;
	#ends = {}; // by name: what aborts the search or the counting

	#labels = labelControls();
	#failed = h('input', { type: 'checkbox', onchange: (e) => chooseFailures(e.target.checked) });
	#progress = h('div.progress', { role: 'status' });
	#counted = h('div.counted');
	#body = h('div');

	// onCauses is called when `causes` has changed.
	constructor(bucket, name, onCauses) {
		Object.assign(this, { bucket, name, onCauses, url: `v1/jobs/${path(bucket, name)}`, signal: viewSignal() });

		const csv = button('Download CSV', () => this.#download(csv), { title: 'All results, whatever the filter' });
		const tools = h('div.tools', this.#labels.tools, h('label', this.#failed, 'Only failures'), csv);
		this.el = h('section', { hidden: true }, h('div.head.filters', h('h2', 'Results'), this.#progress, tools), this.#labels.buttons, this.#counted, this.#body);

		onQuery(() => this.#job && JSON.stringify(filter()) !== JSON.stringify(this.#filter) && this.#restart(), this.signal);
	}

	// update takes the job's state.
	update(job) {
		this.#job = job;
		this.el.hidden = false;

		// The grid takes a job's last results by itself, unless the user is working with it.
		const isInUse = this.#isFiltered || scrollY > 0 || document.querySelector('dialog, .grid:focus-within');
		if (!this.#search || (this.#isOutdated && !job.workers && !isInUse)) this.#restart(); else this.#drawProgress();
		if (this.#viewer) return;

		// Files may have been replaced since the last run. A later update then has other counts, or reports the error.
		if (job.directory && !job.workers) send(`${this.url}?counts=false&scan=true`, { signal: this.signal, timeout: csvTimeout }).catch(() => {});

		this.#viewer = new Viewer({
			bucket: this.bucket, folder: job.folder, grid: () => this.#grid, reload: () => this.#restart(true), signal: this.signal,
			lookUp: async (bucket, key, signal) => (await outcomesOf(bucket, key, signal)).find((o) => o.job === this.name),
		});
		this.#viewer.follow();
	}

	open({ bucket, key }) { this.#viewer.open(bucket, key); }

	get #isOutdated() { return this.#finishedAtStart !== this.#job.done + this.#job.failed; }
	get #isFiltered() { return Boolean(this.#filter?.label || this.#filter?.failed); }
	get #total() { return this.#job.done + this.#job.left + this.#job.failed; }

	// renew ends the requests of a part, and returns the signal for its next ones.
	#renew(part) {
		this.#ends[part]?.abort();
		this.#ends[part] = new AbortController();
		return AbortSignal.any([this.signal, this.#ends[part].signal]);
	}

	#restart(hasChanged = this.#isOutdated) {
		this.#filter = filter();
		this.#failed.checked = this.#filter.failed;
		this.#labels.follow();

		if (hasChanged) this.#count();
		this.#list();
	}

	#count() {
		const counts = new LabelCounts();
		this.causes = new Causes();
		this.#finishedAtStart = this.#job.done + this.#job.failed;

		this.#counting = new Search({
			url: `${this.url}/outcomes`, parameters: { failed: true, count: true }, signal: this.#renew('counting'),
			onStep: ({ labels, outcomes }) => {
				counts.add(labels);
				this.#labels.draw(counts);
				this.causes.add(outcomes.map((outcome) => outcome.failure));
				this.onCauses();
			},
			onChange: () => this.#drawCounted(),
		});
		this.#counting.run(countedAtOnce);
	}

	// list goes on by itself if there is a filter, and else when the grid needs more.
	#list() {
		const { label, score, failed, cause } = this.#filter;
		const signal = this.#renew('search');
		const hasCause = ({ failure }) => !failed || cause === undefined || patternOf(failure) === cause;

		const search = new Search({
			url: `${this.url}/outcomes`, parameters: { ...(failed && { failed }), ...(label && { label, min_score: score }) }, signal,
			onStep: ({ outcomes }) => grid.add(outcomes.filter(hasCause)),
			onChange: () => {
				this.#drawProgress();
				if (!search.isRunning) grid.draw();
			},
		});
		const cardOf = (item) => card(item, {
			name: item.input.key.slice(this.#job.folder.length), label, score, open: () => this.open({ bucket: item.bucket, key: item.input.key }),
		});
		const grid = new Grid({ label: 'Results', cardOf, more: () => this.#isFiltered || search.error || search.run(0), signal });

		[this.#search, this.#grid] = [search, grid];
		this.#body.replaceChildren(grid.el);
		this.#resume();
	}

	#resume() { this.#search.run(this.#isFiltered ? Infinity : 0); }

	#drawProgress() {
		const { searched, unread, error, isComplete, isRunning } = this.#search;
		const [isFiltered, found, total] = [this.#isFiltered, this.#grid.items.length, Math.max(searched, this.#total)];
		const ofCause = this.#filter.cause === undefined ? '' : ' with this cause';
		const matches = this.#filter.failed ? count(found, 'failure') + ofCause : `${number(found)} with this label`;
		const extent = isComplete ? `all ${count(searched, 'object')}` : `${number(searched)} of ${count(total, 'object')}`;
		const text = isFiltered ? `${isRunning || isComplete ? 'Searched' : 'Stopped after'} ${extent}: ${matches}.` : count(total, 'object');
		const canGoOn = !isComplete && (isFiltered || error);

		// The buttons stay while the text changes, so that they can be clicked.
		replaceIfChanged(this.#progress, [canGoOn, isRunning && isFiltered, this.#isOutdated, error].join(), () => [
			h('span'),
			error && state('warning', error),
			canGoOn && button(isRunning ? 'Stop' : 'Continue', () => (this.#search.isRunning ? this.#search.stop() : this.#resume())),
			this.#isOutdated && button('Show the new results', () => this.#restart()),
		]);
		this.#progress.firstChild.textContent = unread ? `${text} ${count(unread, 'result')} could not be searched: too large or damaged.` : text;
	}

	// drawCounted says what the counts leave out.
	#drawCounted() {
		const { searched, unread, error, isComplete, isRunning } = this.#counting;
		const isPartial = !isComplete && (searched > 0 || Boolean(error));
		const toggle = () => (this.#counting.isRunning ? this.#counting.stop() : this.#counting.run());

		replaceIfChanged(this.#counted, [isPartial, isRunning, error].join(), () => [
			h('span'), error && state('warning', error), isPartial && button(isRunning ? 'Stop counting' : 'Count all', toggle, { kind: 'quiet' }),
		]);
		this.#counted.hidden = !isPartial && !unread;
		this.#counted.firstChild.textContent = [
			isPartial && `The labels of ${number(searched)} of ${count(Math.max(searched, this.#total), 'object')} are counted.`,
			unread && `The counts leave out ${count(unread, 'result')}: too large or damaged.`,
		].filter(Boolean).join(' ');
	}

	async #download(pressed) {
		pressed.disabled = true;
		announce('Collecting the results …');

		try {
			const files = encodeURIComponent(this.#job.files ?? '');
			const { body, headers } = await send(`${this.url}/results?format=csv&files=${files}`, { as: 'blob', signal: this.signal, timeout: csvTimeout });
			// The header also counts the files that the job's kind and patterns leave out.
			const missing = Math.min(Number(headers.get('Framedb-Job-Missing')), this.#job.left + this.#job.failed);
			save(body, `${this.name}.csv`);

			const [gone, escaped] = ['Missing-Inputs', 'Escaped'].map((name) => Number(headers.get(`Framedb-Job-${name}`)));
			announce([
				`${this.name}.csv is ready.`,
				headers.get('Framedb-Job-Unscanned') === 'true' && 'The scan has failed, so its results are for the files as last seen.',
				missing && `It lacks ${count(missing, 'object')} without a result.`,
				gone && `It lacks the results of ${count(gone, 'missing file')}; framedb job results --missing-inputs includes them.`,
				escaped && `An apostrophe keeps spreadsheets from computing ${count(escaped, 'cell')}; framedb job results --escape-formulas=false omits it.`,
			].filter(Boolean).join(' '));
		} finally {
			pressed.disabled = false;
		}
	}
}
