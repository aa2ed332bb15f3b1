// Requests to the agent. The token stays in this tab and is sent in a header, so no other site can use it.
import { sentence } from './format.js';

const tokenKey = 'framedb-token';

// The address that `framedb open` prints has the token. It leaves the address bar and the history at once.
export function takeTokenFromAddress() {
	const [, given] = /^#token=([!-~]+)$/.exec(location.hash) ?? [];
	if (!given) return false;

	setToken(given);
	history.replaceState(null, '', '#/');
	return true;
}

export const session = { token: sessionStorage.getItem(tokenKey), role: null, name: '', tokens: false, node: '' };
const roles = ['reader', 'writer', 'admin'];
export const hasRole = (needed) => roles.indexOf(session.role) >= roles.indexOf(needed);

// addressed makes a command reach a personal agent. One that takes a directory does so by itself.
export const addressed = (line) => (session.personal ? line.replace(/^framedb (?!job \w+ '?[/.]|.*--addr )/, '$&--addr personal ') : line);

// isNarrow reports whether the token allows only some sources. Such a token cannot read groups, cameras or findings.
export const isNarrow = () => Boolean(session.sources);

// instancesOfToken returns the buckets, databases and clusters of a narrow token, which may not read the status.
export const instancesOfToken = async () => [...new Set((await get('v1/instances')).map((i) => i.cluster ?? i.framedb_id))].sort();

export function setToken(token) {
	session.token = token;
	session.role = null;
	session.sources = null;
	session.instances = null;
	session.name = '';
	if (token) sessionStorage.setItem(tokenKey, token); else sessionStorage.removeItem(tokenKey);
}

// Failure is a failed request. Its status is 0 if no complete response arrived. It has the headers that did.
export class Failure extends Error {
	constructor(status, body) {
		super(sentence(body.message ?? 'The agent does not answer.'));
		this.status = status;
		this.code = body.code;
	}
	get transient() { return this.status === 0 || this.status === 429 || (this.status >= 500 && !['corrupt', 'disk_full'].includes(this.code)); }
}

// Callbacks: the agent answered, did not answer, or refused the token.
export const connectionEvents = { responded() {}, lost() {}, locked() {} };

// path joins and encodes segments of a path below the page's own address.
export const path = (...parts) => parts.map((part) => encodeURIComponent(part)).join('/');
export const address = (url) => new URL(url, document.baseURI.replace(/[#?].*/, ''));
export const objectPath = (id, key) => `v1/framedbs/${path(id)}/objects/${path(...key.split('/'))}`;

// A frozen agent or a dead link gives no error, so the wait for the headers of a response is bounded.
const headersTimeout = 15000;

// send returns the status, the headers and the body of a successful response. `as` is 'json', 'text' or 'blob'.
// It throws a Failure, or an AbortError once the signal is aborted.
export async function send(url, { as = 'json', headers = {}, signal, timeout = headersTimeout, ...options } = {}) {
	if (session.token) headers.Authorization = `Bearer ${session.token}`;
	const request = new AbortController();
	const abort = () => request.abort();
	const timer = setTimeout(abort, timeout);
	signal?.addEventListener('abort', abort);
	let response, body;
	try {
		signal?.throwIfAborted();
		response = await fetch(address(url), { headers, cache: 'no-store', signal: request.signal, ...options });
		clearTimeout(timer);
		if (response.status >= 400) body = errorBody(response.status, await response.text());
		else if (response.status !== 204 && response.status !== 304) body = as === 'json' ? parse(await response.text()) : await response[as]();
	} catch {
		signal?.throwIfAborted();
		if (request.signal.aborted && await agentAnswers()) throw new Failure(0, { message: 'The request has had no answer in time. It may wait for another node.' });
		signal?.throwIfAborted();
		connectionEvents.lost();
		throw Object.assign(new Failure(0, {}), { headers: response?.headers });
	} finally {
		clearTimeout(timer);
		signal?.removeEventListener('abort', abort);
	}
	await released;
	signal?.throwIfAborted();
	const failure = response.status >= 400 && new Failure(response.status, body);
	if (response.status >= 502 && !failure.code) connectionEvents.lost(); else connectionEvents.responded();
	if (response.status === 401) connectionEvents.locked(failure);
	if (failure) throw Object.assign(failure, { headers: response.headers });
	return { status: response.status, headers: response.headers, body };
}

// agentAnswers tells a slow request from a silent agent.
const agentAnswers = () => fetch(address('healthz'), { cache: 'no-store', signal: AbortSignal.timeout(headersTimeout) }).then((r) => r.ok, () => false);

// parse keeps the digits of integers that a Number would round, such as nanoseconds in a frame's meta.
const parse = (text) => JSON.parse(text, JSON.rawJSON && /"meta":.*\d{16}/s.test(text) ? exact : undefined);
const exact = (_, value, { source }) => (Number.isInteger(value) && !Number.isSafeInteger(value) ? JSON.rawJSON(source) : value);

// errorBody parses an error of the agent. Anything else comes from a proxy.
export function errorBody(status, text) {
	try {
		const body = JSON.parse(text);
		if (typeof body.message === 'string') return body;
	} catch { /* not JSON */ }
	return { message: `The agent, or a proxy in front of it, answered with status ${status}.` };
}

// Responses wait while a pointer is down: if a button is redrawn between press and release, the click is lost.
let released;
addEventListener('pointerdown', () => {
	released = new Promise((done) => {
		addEventListener('pointerup', () => setTimeout(done), { once: true });
		setTimeout(done, 1000);
	});
});

export const get = async (url, options) => (await send(url, options)).body;

// change sends a body as JSON. All attempts have the same idempotency key, so the agent applies it once.
export function change(method, url, body, options) {
	const headers = { 'Idempotency-Key': crypto.getRandomValues(new BigUint64Array(2)).join('-') };
	if (body) headers['Content-Type'] = 'application/json';
	return retry(() => send(url, { method, headers, body: body && JSON.stringify(body), ...options }));
}

// retry repeats f after transient failures: until the signal is aborted or, without a signal, for about ten seconds.
export async function retry(f, signal) {
	for (let failed = 1; ; failed++) {
		try {
			return await f();
		} catch (e) {
			if (!e.transient || !signal && failed > 6) throw e;
		}
		do await sleep(backoff(failed), signal); while (document.hidden && signal?.aborted === false);
	}
}

// backoff is the wait in milliseconds after a number of failures in a row.
export const backoff = (failed) => Math.min(3000, 125 * 2 ** failed);

// sleep ends early when one of the signals is aborted.
export const sleep = (ms, ...signals) => new Promise((done) => {
	const ended = new AbortController();
	const end = () => { clearTimeout(timer); ended.abort(); done(); };
	const timer = setTimeout(end, ms);
	for (const signal of signals) {
		if (signal?.aborted) end(); else signal?.addEventListener('abort', end, { signal: ended.signal });
	}
});
