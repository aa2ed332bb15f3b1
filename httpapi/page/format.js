// Numbers, times and sizes as people read them.

export const number = (n, digits = 0) => n.toLocaleString('en', { minimumFractionDigits: digits, maximumFractionDigits: digits });
export const count = (n, noun) => `${number(n)} ${noun}${n === 1 ? '' : 's'}`;
export const rate = (n) => (n && n < 100 ? number(n, 1) : number(n));
export const sum = (list, f) => list.reduce((all, x) => all + f(x), 0);

// byName compares names as people do: cam-2 comes before cam-10.
export const byName = new Intl.Collator('en', { numeric: true }).compare;

export function bytes(n) {
	if (n < 1e3) return `${n} B`;
	if (n < 1e6) return `${number(n / 1e3)} KB`;
	return n < 1e9 ? `${number(n / 1e6, 1)} MB` : `${number(n / 1e9, 1)} GB`;
}

// memory is in the units of the command line: KiB, MiB and GiB.
export function memory(n) {
	if (n < 2 ** 20) return `${number(n / 2 ** 10)} KiB`;
	const gib = n / 2 ** 30;
	return gib < 1 ? `${number(n / 2 ** 20)} MiB` : `${number(gib, gib < 100 ? 1 : 0)} GiB`;
}

// sizePattern matches the sizes that the command line takes. A small number needs a unit.
export const sizePattern = '[0-9]+(\\.[0-9]+)? ?((k|[KMGTP]i?)B?|B)|[0-9]{6,}';

// quantity converts a size such as 10Gi, 1.5 GB or 500M to bytes.
export function quantity(text) {
	const [, n = 0, unit, binary] = /^([\d.]+) ?([kKMGTP])?(i)?B?$/.exec(text) ?? [];
	return Math.round(n * (binary ? 1024 : 1000) ** ('KMGTP'.indexOf(unit?.toUpperCase()) + 1));
}

// time is a duration in seconds.
export function time(s) {
	if (s < 10 && s % 1) return `${number(s, s < 0.1 ? 2 : 1)} s`;
	if (s < 100) return `${Math.round(s)} s`;
	if (s < 5400) return `${Math.round(s / 60)} min`;
	return s < 172800 ? `${Math.round(s / 3600)} h` : `${number(Math.round(s / 86400))} days`;
}

const dates = new Intl.DateTimeFormat('en-GB', { dateStyle: 'medium', timeStyle: 'short' });
export const date = (text) => dates.format(new Date(text));

// sentence capitalizes the first letter, since the agent's messages start in lower case.
export const sentence = (text) => text.charAt(0).toUpperCase() + text.slice(1);

// shell quotes a word for a POSIX shell.
export const shell = (text) => (/^[\w.:@/%+=,-]+$/.test(text) ? text : `'${text.replaceAll("'", "'\\''")}'`);

// milliseconds is a duration that may be short.
export const milliseconds = (ms) => (ms < 1000 ? `${number(ms, ms < 10 ? 1 : 0)} ms` : time(ms / 1000));
