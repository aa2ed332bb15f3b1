// Elements that the views of the store share.
import { path } from './api.js';
import { chart, h, icon, state } from './dom.js';
import { memory, quantity } from './format.js';

export const section = (title, ...content) => h('section', h('h2', title), content);
export const crumb = (href, text) => h('nav.crumbs', { 'aria-label': 'Where you are' }, h('a', { href }, text));
export const clusterLink = (name) => h('a', { href: `#/clusters/${path(name)}` }, name);
export const instanceLink = (id, text = id) => h('a', { href: `#/instances/${path(id)}` }, text);

export const reason = (item) => item.reason && h('small.reason', item.reason);
export const health = (member) => state({ healthy: 'ok', syncing: 'warning', unknown: 'warning' }[member.health] ?? 'wrong', member.health);

// phase takes the status of a cluster or a persistent instance, and the number of copies that it should have.
export function phase(status, copies = 1) {
	if (status.phase !== 'ready') return state(status.phase === 'degraded' ? 'wrong' : 'warning', status.phase);

	const complete = status.complete_copies ?? 0;
	return copies > 1 ? state(complete < copies ? 'warning' : 'ok', `ready, ${complete}/${copies} copies`) : state('ok', 'ready');
}

export function memoryBar(usage, limit) {
	const bound = usage?.limit_bytes || limit;
	if (!usage || usage.unreachable) return h('span.memory', 'unknown');
	const part = bound ? usage.used_bytes / bound : 0;
	return h('div', { class: `memory ${part >= 0.9 ? 'wrong' : 'fine'}` },
		h('span', part >= 0.9 && icon('wrong'), bound ? `${memory(usage.used_bytes)} of ${memory(bound)}` : `${memory(usage.used_bytes)}, no limit`),
		chart('', '0 0 100 4', h('rect.whole', { width: 100, height: 4 }), h('rect.part', { width: Math.min(100, part * 100), height: 4 })));
}

// A bucket has a size of its own, or none. The size of an external database is not known.
export function storageBar(s, usage) {
	if (s.bodies) return memoryBar(usage, s.bodies.size && quantity(s.bodies.size));
	return s.external && usage && !usage.unreachable ? h('span.memory', `${memory(usage.used_bytes)}, external`) : memoryBar(usage, quantity(s.storage_size));
}

// stableURL always leads to a cluster's master. It is undefined until the cluster has had one.
export function stableURL(cluster) {
	const { host, port } = cluster.status.stable_address ?? {};
	return host && `redis://${host.includes(':') ? `[${host}]` : host}:${port}/0`;
}
