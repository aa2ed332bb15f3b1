// The page shell: the open view, the session and the connection state.
import { $, setCurrent, flat, h, icon, announce, state } from './dom.js';
import { addressed, backoff, Failure, get, connectionEvents, isNarrow, session, setToken, takeTokenFromAddress } from './api.js';
import { onQuery, queryChanged, route } from './address.js';
import { button } from './dialog.js';
import { cluster } from './cluster.js';
import { clusters } from './clusters.js';
import { groups } from './groups.js';
import { instance, instances } from './instances.js';
import { jobs } from './jobs.js';
import { nodes } from './nodes.js';
import { objects } from './objects.js';
import { overview } from './overview.js';
import { newView } from './poll.js';
import { source } from './source.js';
import { sources } from './sources.js';
import { token } from './token.js';

// A view maps the segments of the address to elements. It registers its keyboard shortcuts in `keys`.
const views = {
	__proto__: null, '': overview, overview, nodes, groups, objects, jobs,
	instances: (id) => (id ? instance(id) : instances()),
	clusters: (name) => (name ? cluster(name) : clusters()),
	sources: (id, tag) => (id ? source(id, tag, keys) : sources()),
};
let keys = {};
let shownRoute = null;
let connected = false; // the agent has answered the first request

const isAllowed = (view) => !isNarrow() || view === 'sources' || Boolean(session.instances && ['instances', 'objects', 'jobs'].includes(view));

function show(quietly) {
	if (!connected) return;
	for (const dialog of document.querySelectorAll('dialog')) dialog.close();
	const [, view = '', ...rest] = route().split('/').map((part) => { try { return decodeURIComponent(part); } catch { return part; } });
	if (!isAllowed(view)) { location.replace('#/sources'); return; }
	if (session.personal && view === '') { location.replace('#/jobs'); return; }
	newView();
	shownRoute = route();
	keys = {};
	const scroll = scrollY;
	const children = session.role ? (views[view] ?? overview)(...rest) : token(start);
	$('main').replaceChildren(...flat(children));
	$('main').className = session.role ? views[view] && view || 'overview' : 'locked';
	$('nav').hidden = !session.role || !isAllowed('jobs');
	for (const a of $('nav').children) {
		setCurrent(a, a.hash === `#/${view}`);
		a.hidden = !isAllowed(a.hash.slice(2)) || Boolean(session.personal && a.hash === '#/nodes');
	}
	title();
	scrollTo(0, quietly === true ? scroll : 0);
	if (quietly !== true) ($('main').querySelector('.token input') ?? $('main').querySelector('h1'))?.focus({ preventScroll: true });
}

// title follows the heading of the view.
function title() {
	const heading = $('main').querySelector('h1')?.textContent;
	document.title = heading ? `${heading} · FrameDB` : 'FrameDB';
}
new MutationObserver(title).observe($('main'), { childList: true, subtree: true, characterData: true });

// ---- Connection state
let lastResponseAt = null; // time of the last response
let disconnected = false;
connectionEvents.responded = () => {
	lastResponseAt = new Date();
	if (!disconnected) return;
	disconnected = false;
	drawIdentity();
	document.body.classList.remove('gone');
	$('lost').replaceChildren();
	announce(`${session.node || 'The agent'} answers again.`);
};
connectionEvents.lost = () => {
	if (disconnected || !session.role) return;
	disconnected = true;
	drawIdentity();
	document.body.classList.add('gone');
	$('lost').replaceChildren(h('p', { role: 'alert' }, icon('wrong'), h('span', h('b', `${session.node || 'The agent'} does not answer.`),
		` What you see is from ${lastResponseAt.toLocaleTimeString('en-GB')}. This page tries again every few seconds.`)));
};
connectionEvents.locked = (failure) => {
	if (!session.role) return;
	session.role = null;
	session.refused = failure.message;
	drawIdentity();
	show();
};

// ---- Session
async function start(quietly, failed = 0) {
	try {
		Object.assign(session, await get('v1/session'));
	} catch (e) {
		if (!(e instanceof Failure)) throw e;
		if (e.status !== 401) return unreachable(e, failed + 1);
		session.refused = session.token ? e.message : '';
	}
	connected = true;
	if (session.personal) putJobsFirst();
	drawIdentity();
	$('foot').replaceChildren(...(session.role ? [h('span', `FrameDB ${session.version}`), h('span', 'In a shell: ', h('code', addressed('framedb status')))] : []));
	show(quietly);
}

function putJobsFirst() {
	$('nav').querySelector('[href="#/"]')?.setAttribute('href', '#/overview');
	$('nav').prepend($('nav').querySelector('[href="#/jobs"]'));
}

// drawIdentity shows the responding agent and the name of the token in use.
function drawIdentity() {
	const { role, name, tokens, node } = session;
	const label = `${name ? `Your token ${name} has` : 'You have'} the role ${role}. Use ${tokens ? 'another one' : 'a token'}`;
	const canChange = (tokens || role !== 'admin') && !session.personal;
	$('who').replaceChildren(...flat(role ? [state(disconnected ? 'wrong' : 'ok', node), canChange && button(name ? `${name}, ${role}` : role, signOut, { kind: 'quiet', label })] : []));
}
function signOut() {
	session.refused = '';
	setToken(null);
	drawIdentity();
	show();
}

// unreachable shows why the first request failed, and repeats it.
function unreachable(e, failed) {
	const refused = e.status === 403;
	$('main').replaceChildren(h('section.empty', h('h1', { tabindex: -1 }, refused ? 'The agent refuses this address' : e.code ? 'FrameDB is not ready' : 'The agent does not answer'),
		e.status > 0 && h('p', e.message), !refused && h('p', 'This page tries again every few seconds.')));
	if (!refused) setTimeout(() => start(true, failed), backoff(failed));
}

// Click handlers are not awaited, so their failures are shown here. An abort only means that the view was closed.
addEventListener('unhandledrejection', (e) => {
	if (e.reason instanceof Failure) announce(e.reason.message);
	else if (e.reason?.name !== 'AbortError') return;
	e.preventDefault();
});
// A file that is dropped beside the drop area must not replace the page.
for (const name of ['dragover', 'drop']) addEventListener(name, (e) => { if (e.dataTransfer.types.includes('Files')) e.preventDefault(); });
onQuery(() => { shownRoute = route(); });
addEventListener('hashchange', () => {
	if (takeTokenFromAddress()) start(true);
	else if (route() === shownRoute) queryChanged();
	else show();
});
document.querySelector('.skip').onclick = (e) => { e.preventDefault(); $('main').focus(); };
addEventListener('keydown', (e) => {
	if (e.altKey || e.ctrlKey || e.metaKey || e.target.closest('input, select, textarea, dialog')) return;
	const act = e.key === '/' && $('filter') ? () => $('filter').focus() : keys[e.key];
	if (act) { e.preventDefault(); act(); }
});
$('main').replaceChildren(h('p.none', 'Connecting …'));
takeTokenFromAddress();
start(true);
