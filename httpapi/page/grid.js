// A grid of cards. Only the rows in and near the window exist, so the number of items does not matter.
import { h } from './dom.js';
import { clamp } from './scale.js';

const [minWidth, gap, captionHeight] = [248, 12, 44]; // pixels; boxes have labels from a width of 240 on
const maxLoading = 3; // a browser has six connections, and the polls need some

export class Grid {
	items = [];
	#cards = new Map(); // by index, in order: the element, and what aborts its requests
	#current = 0; // the index at which the keyboard is
	#columns = 1;
	#rowHeight = 1;
	#loading = 0;

	// cardOf(item) returns an element with a method load(signal). more() is called while the last rows are shown.
	constructor({ label, cardOf, more, signal }) {
		Object.assign(this, { cardOf, more, signal });
		this.el = h('div.grid', { role: 'group', 'aria-label': label, tabindex: -1, onkeydown: (e) => this.#move(e) });

		const resizes = new ResizeObserver(() => requestAnimationFrame(() => this.draw()));
		resizes.observe(document.body);
		resizes.observe(this.el);
		for (const name of ['scroll', 'resize']) addEventListener(name, () => this.draw(), { signal });
		signal.addEventListener('abort', () => resizes.disconnect());
	}

	add(items) {
		this.items.push(...items);
		this.draw();
	}

	draw() {
		const { el, items } = this;
		if (!el.clientWidth || this.signal.aborted) return;

		const columns = Math.max(2, Math.floor((el.clientWidth + gap) / (minWidth + gap)));
		const rowHeight = Math.round(((el.clientWidth + gap) / columns - gap) * 2 / 3) + captionHeight + gap;
		const rows = Math.ceil(items.length / columns);
		[this.#columns, this.#rowHeight] = [columns, rowHeight];

		const { top } = el.getBoundingClientRect();
		const firstRow = clamp(Math.floor(-top / rowHeight) - 1, 0, rows);
		const endRow = clamp(Math.ceil((innerHeight - top) / rowHeight) + 1, firstRow, rows);
		Object.assign(el.style, {
			height: `${rows * rowHeight}px`, paddingTop: `${firstRow * rowHeight}px`, gap: `${gap}px`,
			gridTemplateColumns: `repeat(${columns}, minmax(0, 1fr))`, gridAutoRows: `${rowHeight - gap}px`,
		});

		this.#show(firstRow * columns, Math.min(endRow * columns, items.length));
		this.#load();
		if (endRow >= rows - 2) this.more();
	}

	// show leaves the cards that stay in their place, because a card that moves loses the focus.
	#show(first, end) {
		for (const [i, { card, requests }] of this.#cards) {
			if (i >= first && i < end) continue;
			if (card === document.activeElement) this.el.focus({ preventScroll: true });
			requests.abort();
			card.remove();
		}

		const shown = new Map();
		let previous;
		for (let i = first; i < end; i++) {
			const entry = this.#cards.get(i) ?? { card: this.cardOf(this.items[i], i), requests: new AbortController() };
			if (!entry.card.parentNode) {
				entry.card.addEventListener('focus', () => { this.#current = i; });
				if (previous) previous.after(entry.card); else this.el.prepend(entry.card);
			}

			entry.card.tabIndex = i === clamp(this.#current, first, end - 1) ? 0 : -1;
			shown.set(i, entry);
			previous = entry.card;
		}
		this.#cards = shown;
	}

	#load() {
		for (const entry of this.#cards.values()) {
			if (this.#loading === maxLoading || this.signal.aborted) return;
			if (entry.hasBegun || !entry.card.load) continue;

			entry.hasBegun = true;
			this.#loading++;
			entry.card.load(AbortSignal.any([this.signal, entry.requests.signal])).finally(() => {
				this.#loading--;
				this.#load();
			});
		}
	}

	// focus scrolls to an item, and gives it the focus.
	focus(index) {
		this.#current = clamp(index, 0, this.items.length - 1);
		if (!this.#cards.has(this.#current)) {
			scrollBy(0, this.el.getBoundingClientRect().top + Math.floor(this.#current / this.#columns) * this.#rowHeight - innerHeight / 2);
		}

		this.draw();
		this.#cards.get(this.#current)?.card.focus();
	}

	#move(e) {
		const page = this.#columns * Math.max(1, Math.floor(innerHeight / this.#rowHeight));
		const step = {
			ArrowLeft: -1, ArrowRight: 1, ArrowUp: -this.#columns, ArrowDown: this.#columns,
			PageUp: -page, PageDown: page, Home: -Infinity, End: Infinity,
		}[e.key];
		if (!step || e.altKey || e.metaKey) return;

		e.preventDefault();
		this.focus(this.#current + step);
	}
}
