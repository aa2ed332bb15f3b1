// Tells from an object's bytes what it is. Its key and its content type are not trusted.
import { Failure, get, objectPath, retry } from './api.js';
import { decode, readNpy, readParquetFooter, viewOf, zipEntries } from './arrays.js';
import { bytes, count } from './format.js';
import { lineOf } from './predictions.js';

const headBytes = 256e3; // are read of each object, and shown of a text

const signatures = [
	['picture', /^(\xff\xd8\xff|\x89PNG|GIF8|RIFF....WEBP|BM|P[56]\s|....ftyp(avi|hei|hev|mif1|msf1)|II\*\0|MM\0\*|\0\0[^\0]\0.\0...\0.\0 \0)/s],
	['video', /^(....ftyp(?!crx)|.E\xdf\xa3)/s],
	['array', /^\x93NUMPY/],
	['archive', /^PK/],
	['table', /^PAR1/],
];

function kindOf(head) {
	const isControl = (byte) => byte < 8 || (byte > 13 && byte < 27);
	const start = String.fromCharCode(...head.subarray(0, 32));
	const signed = signatures.find(([, signature]) => signature.test(start))?.[0];

	// A text may begin with "BM" or "PK".
	return head.subarray(0, 4096).some(isControl) || /^P[56]\s+\d+\s+\d+\s+255\s/.test(start) ? signed : 'text';
}

// readContent returns an object's `kind` and a `summary`. It may have `text` to show, and `lines` as lineOf gives them.
// Of JSON and archives it reads up to `limit` bytes.
export async function readContent(id, o, limit, signal) {
	if (!o.size) return { summary: 'empty' };

	const read = async (from, to) => {
		const headers = to - from < o.size ? { Range: `bytes=${from}-${to - 1}` } : {};
		return new Uint8Array(await retry(() => get(objectPath(id, o.key), { as: 'arrayBuffer', headers, signal })));
	};
	const head = await read(0, headBytes);
	const upToLimit = () => (o.size > headBytes ? read(0, limit) : head);
	const kind = kindOf(head);

	try {
		if (kind === 'array') return { kind, summary: readNpy(head).summary };
		if (kind === 'archive' && o.size <= limit) return { kind, ...fromArchive(zipEntries(await upToLimit())) };
		if (kind === 'table') return { kind, summary: await describeTable(read, o.size) };
		if (kind === 'text') {
			const isJSON = startsLikeJSON(decode(head.subarray(0, 1)));
			return { kind, ...fromText(decode(isJSON ? await upToLimit() : head), o.size > (isJSON ? limit : headBytes)) };
		}
	} catch (e) {
		if (e instanceof Failure || signal.aborted) throw e; // otherwise the file is not what it begins like
	}
	return { kind, summary: `${kind ?? 'data'} of ${bytes(o.size)}` };
}

async function describeTable(read, size) {
	const length = viewOf(await read(size - 8, size)).getUint32(0, true);
	if (!length || length > size - 8) throw new RangeError('the footer is broken');

	const start = size - 8 - length;
	const { rows, columns } = readParquetFooter(await read(start, start + Math.min(length, headBytes)));
	return `table of ${count(rows, 'row')} and ${count(columns, 'column')}, ${bytes(size)}`;
}

// A string without an end is a token too, so that no character is read twice.
const tokens = /"[^"\\]*(?:\\.[^"\\]*)*"?|[{}[\],:]|[^\s{}[\],:"]+/g;

// parse also takes Python's NaN and Infinity. It returns undefined for what is not JSON.
function parse(text) {
	try {
		return JSON.parse(/NaN|Infinity/.test(text) ? text.replace(tokens, (t) => (/^(NaN|-?Infinity)$/.test(t) ? 'null' : t)) : text);
	} catch {
		return undefined;
	}
}

// indent breaks the lines of JSON's two outer levels. It works on the text, so that each number keeps its digits.
function indent(json) {
	const all = json.match(tokens);
	const isBroken = []; // for each open bracket
	const newline = () => `\n${'  '.repeat(isBroken.length)}`;

	return all.map((token, i) => {
		if (token === '{' || token === '[') {
			const isWorthIt = token === '{' ? all[i + 1] !== '}' : '{['.includes(all[i + 1]);
			const isOuter = !isBroken.length || (isBroken.length === 1 && isBroken[0] && all[i - 1] === ':');
			isBroken.push(isOuter && isWorthIt);
			return isBroken.at(-1) ? token + newline() : token;
		}
		if (token === '}' || token === ']') return isBroken.pop() ? newline() + token : token;
		if (token === ',') return isBroken.at(-1) ? token + newline() : ', ';
		return token === ':' ? ': ' : token;
	}).join('');
}

const startsLikeJSON = (text) => /^[[{]/.test(text);

function fromText(all, isCut) {
	const value = isCut ? undefined : parse(all);
	const values = value === undefined ? all.split('\n').filter(startsLikeJSON).map(parse) : [value];

	const isShort = !isCut && all.length <= headBytes;
	const text = value !== undefined && isShort ? indent(all) : all.slice(0, headBytes) + (isShort ? '' : '\n…');
	return { text, summary: all.slice(0, 200), lines: values.filter(Boolean).map(lineOf) };
}

// fromArchive reads an .npz. In that of a job, framedb.json has the value, and the places of the arrays in it.
export function fromArchive(entries) {
	const arrays = new Map([...entries].filter(([name]) => name.endsWith('.npy')).map(([name, data]) => [name, data && readNpy(data)]));
	if (!arrays.size && !entries.has('framedb.json')) throw new TypeError('it is another archive');

	const index = parse(decode(entries.get('framedb.json') ?? undefined));
	const described = [...arrays].map(([name, array]) => `${name.slice(0, -4)}: ${array?.summary ?? 'compressed array'}`);
	if (!index) return { summary: described.join('; '), text: described.join('\n') };

	const valueWith = (convert) => {
		const value = structuredClone(index.value);
		for (const [name, place] of Object.entries({ ...index.arrays, ...index.bytes })) {
			const parent = place.slice(0, -1).reduce((part, step) => (Object.hasOwn(part, step) ? part[step] : null), value);
			if (Object.hasOwn(parent, place.at(-1))) parent[place.at(-1)] = convert(arrays.get(name), name);
		}
		return value;
	};
	const json = JSON.stringify(valueWith((array, name) => `<${array?.summary ?? bytes(entries.get(name).length)}>`));
	return { ...fromText(json, false), summary: described.join('; ') || json, lines: [lineOf(valueWith((array) => array?.values) ?? {})] };
}
