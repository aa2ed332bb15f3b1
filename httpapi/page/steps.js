// A search through a job's objects, which asks the agent for one bounded step after another.
import { Failure, get, retry } from './api.js';

export class Search {
	searched = 0;
	unread = 0;
	isComplete = false;
	error = '';
	#next = '';
	#running = null; // aborts the steps

	// onStep gets each answer, and onChange is called after that and when the search begins or stops.
	constructor({ url, parameters, signal, onStep, onChange }) { Object.assign(this, { url, parameters, signal, onStep, onChange }); }
	get isRunning() { return Boolean(this.#running); }

	stop() { this.#running?.abort(); }

	// run ends after the step in which it has searched so many objects. With 0, it does one step.
	async run(objects = Infinity) {
		if (this.#running || this.isComplete) return;
		this.#running = new AbortController();
		const signal = AbortSignal.any([this.signal, this.#running.signal]);
		const end = this.searched + objects;
		this.error = '';

		try {
			do {
				this.onChange();
				await this.#step(signal);
			} while (!this.isComplete && this.searched < end);
		} catch (e) {
			if (e instanceof Failure) this.error = e.message;
			else if (!signal.aborted) throw e;
		}
		this.#running = null;
		if (!this.signal.aborted) this.onChange();
	}

	async #step(signal) {
		const url = `${this.url}?${new URLSearchParams({ ...this.parameters, after: this.#next })}`;
		const step = await retry(() => get(url, { signal, timeout: 60000 }));

		this.searched += step.searched;
		this.unread += step.unread ?? 0;
		this.#next = step.next;
		this.isComplete = !step.next;
		this.onStep(step);
	}
}
