// Repeats the requests of the open view, as long as the tab is visible.
import { backoff, Failure, sleep } from './api.js';
import { $, h, icon, replaceIfChanged } from './dom.js';

let view = new AbortController();
const failures = new Map(); // the message of each poll that keeps failing

// newView ends the polls and requests of the previous view.
export function newView() {
	view.abort();
	view = new AbortController();
	failures.clear();
	drawFailures();
}
export const viewSignal = () => view.signal;

// pollNow repeats all polls at once, after a change. A poll that is in progress runs again when it ends.
let change = new AbortController();
export function pollNow() {
	change.abort();
	change = new AbortController();
}
document.addEventListener('visibilitychange', pollNow);

// poll calls f(signal) now, and again `ms` after each call has ended. It retries a failed call with a backoff.
export async function poll(ms, f) {
	const { signal } = view;
	for (let failed = 0; !signal.aborted;) {
		const wake = [signal, change.signal];
		if (document.hidden) { await sleep(60000, ...wake); continue; }
		try {
			await f(signal);
			failed = 0;
			failures.delete(f);
		} catch (e) {
			if (signal.aborted) return;
			if (!(e instanceof Failure)) console.error(e);
			if (++failed > 2) failures.set(f, e.message);
		}
		drawFailures();
		await sleep(failed ? backoff(failed) : ms, ...wake);
	}
}

// pollAtRate begins up to rate() calls of f a second, one after the other.
export const pollAtRate = (rate, f) => poll(0, async (signal) => {
	const began = performance.now();
	await f(signal);
	await sleep(began + 1000 / rate() - performance.now(), signal);
});

function drawFailures() {
	const [message = ''] = failures.values();
	replaceIfChanged($('stale'), message, () => message !== '' && h('p', { role: 'alert' }, icon('warning'), h('span', h('b', 'Part of this view is out of date.'), ` ${message}`)));
}
