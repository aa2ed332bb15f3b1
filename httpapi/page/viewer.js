// The open object of a grid, above its view. The address says which one that is.
import { onQuery, query, setQuery } from './address.js';
import { Failure } from './api.js';
import { button } from './dialog.js';
import { announce, h } from './dom.js';
import { preview } from './preview.js';

// The fields of the query that name the open object: its key below the view's folder, and in a set its bucket.
const noObject = { open: undefined, in: undefined };

export class Viewer {
	#shown = null; // the dialog, the fields of its object, and what ends its requests

	// The grid has the objects of a folder in a bucket or a set. grid() returns the present one, if there is any.
	// lookUp(bucket, key, signal) finds an item that the grid has not listed. reload() is called after a deletion.
	constructor({ bucket, folder, grid, lookUp, reload, signal }) {
		Object.assign(this, { bucket, folder, grid, lookUp, reload });
		onQuery(() => this.follow(), signal);
		signal.addEventListener('abort', () => this.#remove());
	}

	open(bucket, key, options) {
		setQuery({ open: key.slice(this.folder.length), in: bucket === this.bucket ? undefined : bucket }, options);
	}

	// follow shows the object that the address names.
	async follow() {
		const { open, in: bucket = this.bucket } = query();
		if (open === undefined) return this.#close();

		const key = this.folder + open;
		if (this.#shown?.bucket === bucket && this.#shown.key === key) return;
		this.#shown?.requests.abort();
		const requests = new AbortController();
		const { dialog, body } = this.#shown ?? this.#create();
		this.#shown = { dialog, body, bucket, key, requests };

		if (this.#index() < 0) body.replaceChildren(h('p.none', 'Reading …')); // the previous object must not offer its button Delete

		let why = `${open} is not there any more.`;
		const item = this.grid()?.items[this.#index()] ?? await this.lookUp(bucket, key, requests.signal).catch((e) => {
			if (!(e instanceof Failure)) throw e;
			why = e.message;
		});
		if (item) return preview(body, item, requests.signal, () => this.#leave(this.reload));
		this.#leave(() => announce(why));
	}

	#leave(then) {
		setQuery(noObject, { replace: true });
		then();
	}

	#index() {
		const { bucket, key } = this.#shown;
		return this.grid()?.items.findIndex((item) => item.bucket === bucket && item.input?.key === key) ?? -1;
	}

	// go leads to a neighbour. That replaces the entry in the history, so that Back returns to the grid.
	#go(by) {
		const grid = this.grid();
		let i = this.#index();
		if (i < 0) return;

		do i += by; while (grid.items[i] && !grid.items[i].input); // a folder
		if (!grid.items[i]) return;

		if (this.#shown.body.contains(document.activeElement)) this.#shown.dialog.querySelector('[autofocus]').focus();
		if (i > grid.items.length - 10) grid.more();
		this.open(grid.items[i].bucket, grid.items[i].input.key, { replace: true });
	}

	#create() {
		const body = h('div.preview', h('p.none', 'Reading …'));
		const step = (by, label, sign) => button('', () => this.#go(by), { label, sign, kind: 'step' });
		const dialog = h('dialog.large', {
			'aria-label': 'Object',
			onkeydown: (e) => {
				const by = { ArrowLeft: -1, ArrowRight: 1 }[e.key];
				if (by && !e.altKey && !e.target.closest('video, input, pre')) this.#go(by);
			},
			onclose: () => this.#shown?.dialog === dialog && setQuery(noObject),
		}, h('div.choice', step(-1, 'Previous object', 'left'), step(1, 'Next object', 'right'), button('Close', () => dialog.close(), { autofocus: true })), body);

		document.body.append(dialog);
		dialog.showModal();
		return { dialog, body };
	}

	#close() {
		if (!this.#shown) return;

		const index = this.#index();
		this.#remove();
		if (index >= 0) this.grid().focus(index);
	}

	// remove also closes a confirmation that lies above the object.
	#remove() {
		if (!this.#shown) return;

		const { dialog, requests } = this.#shown;
		this.#shown = null;
		requests.abort();
		for (const open of document.querySelectorAll('dialog')) open.close();
		dialog.remove();
	}
}
