// The page's address, "#/VIEW/…?QUERY". The query has the state of the view, such as its filter, so that links and Back work.
const changes = new EventTarget();

export const route = () => location.hash.split('?')[0];
export const query = () => Object.fromEntries(new URLSearchParams(location.hash.slice(route().length)));

// setQuery changes fields of the query, and removes those that are undefined. It adds an entry to the history, or replaces the last.
export function setQuery(fields, { replace = false } = {}) {
	const kept = Object.entries({ ...query(), ...fields }).filter(([, value]) => value !== undefined);
	const hash = (route() || '#/') + (kept.length ? `?${new URLSearchParams(kept)}` : '');
	if (hash === location.hash) return;

	history[replace ? 'replaceState' : 'pushState'](null, '', hash);
	queryChanged();
}

// setRoute gives the open view a more exact address.
export function setRoute(exact) {
	history.replaceState(null, '', exact + location.hash.slice(route().length));
	queryChanged();
}

export const queryChanged = () => changes.dispatchEvent(new Event('change'));

// onQuery calls f after each change that stays in the view.
export const onQuery = (f, signal) => changes.addEventListener('change', f, { signal });
