// Reads what the files of numpy and Parquet say about themselves. Each function throws if its file is broken.

const maxListed = 40000; // elements of an array that may hold boxes, labels or scores
const maxHeader = 10000; // bytes, as in numpy
const elementTypes = {
	f2: Uint16Array, f4: Float32Array, f8: Float64Array, i1: Int8Array, i2: Int16Array, i4: Int32Array, i8: BigInt64Array,
	u1: Uint8Array, u2: Uint16Array, u4: Uint32Array, u8: BigUint64Array,
};
const kinds = { f: 'float', i: 'int', u: 'uint', c: 'complex' };

export const decode = (data) => new TextDecoder().decode(data);
export const viewOf = (data) => new DataView(data.buffer, data.byteOffset, data.length);

// readNpy returns the type and shape of an array in words, and the `values` of a small one with one or two dimensions.
export function readNpy(data) {
	const [start, length] = data[6] === 1 ? [10, viewOf(data).getUint16(8, true)] : [12, viewOf(data).getUint32(8, true)];
	const header = decode(data.subarray(start, start + Math.min(length, maxHeader)));
	const [, order, code = 'records'] = /'descr': '(.)([^']+)'/.exec(header) ?? [];
	const shape = (/'shape': \((.*?)\)/.exec(header)[1].match(/\d+/g) ?? []).map(Number);

	const type = kinds[code[0]] ? kinds[code[0]] + 8 * code.slice(1) : code.replace('b1', 'bool');
	const array = { summary: `array of ${type}, shape (${shape.join(', ')})` };

	const [rows, columns = 1] = shape;
	const isPlain = order !== '>' && [1, 2].includes(shape.length) && !header.includes("'fortran_order': True");
	const values = isPlain && columns > 0 && rows * columns <= maxListed && elementsOf(data.subarray(start + length), code, rows * columns);
	if (values) array.values = shape.length === 1 ? values : Array.from({ length: rows }, (_, i) => values.slice(i * columns, (i + 1) * columns));
	return array;
}

// elementsOf returns n numbers or texts, or null if the type is another one or the data is too short.
function elementsOf(data, code, n) {
	const isText = /^U[1-9]\d{0,3}$/.test(code);
	const size = code.slice(1) * (isText ? 4 : 1);
	if (!(isText || Object.hasOwn(elementTypes, code)) || n * size > data.length) return null;

	const { buffer } = data.slice(0, n * size);
	const textAt = (_, i) => String.fromCodePoint(...new Uint32Array(buffer, i * size, size / 4).filter((c) => c > 0 && c <= 0x10ffff));
	return isText ? Array.from({ length: n }, textAt) : Array.from(new elementTypes[code](buffer), code === 'f2' ? fromHalf : Number);
}

// fromHalf reads a float of 16 bits.
function fromHalf(bits) {
	const [sign, exponent, fraction] = [bits >> 15 ? -1 : 1, (bits >> 10) & 31, (bits & 1023) / 1024];
	if (exponent === 31) return NaN;
	return sign * (exponent ? 1 + fraction : 2 * fraction) * 2 ** (exponent - 15);
}

// zipEntries returns the bytes of each entry by its name, or null for a compressed one.
export function zipEntries(data) {
	const view = viewOf(data);
	const entries = new Map();

	for (let at = 0; view.getUint32(at) === 0x504b0304;) {
		const extra = at + 30 + view.getUint16(at + 26, true);
		const start = extra + view.getUint16(at + 28, true);
		const isZip64 = view.getInt32(at + 18) === -1;
		const end = start + view.getUint32(isZip64 ? extra + 12 : at + 18, true);

		entries.set(decode(data.subarray(at + 30, extra)), view.getUint16(at + 8) ? null : data.subarray(start, end));
		at = end;
	}
	return entries;
}

// readParquetFooter reads the start of a FileMetaData, which has Thrift's compact encoding.
export function readParquetFooter(data) {
	const view = viewOf(data);
	let at = 0;
	const byte = () => view.getUint8(at++);
	const unsigned = () => {
		const low = byte();
		return low < 128 ? low : low - 128 + 128 * unsigned();
	};

	const value = (type) => {
		if (type <= 2) return type === 1;
		if (type === 3) return byte();
		if (type <= 6) return unsigned() / 2; // none of the wanted numbers is negative
		if (type === 12) return struct();
		if (type === 9) {
			const head = byte();
			const element = () => ((head & 15) <= 2 ? byte() === 1 : value(head & 15)); // in a list, a boolean takes a byte
			return Array.from({ length: Math.min(head >> 4 === 15 ? unsigned() : head >> 4, data.length) }, element);
		}

		const length = type === 7 ? 8 : unsigned();
		at += length;
		return null;
	};
	const struct = (lastField) => {
		const fields = {};
		for (let id = 0, head; id !== lastField && (head = byte());) {
			id = head >> 4 ? id + (head >> 4) : unsigned() / 2;
			fields[id] = value(head & 15);
		}
		return fields;
	};

	const { 2: [root], 3: rows } = struct(3);
	return { rows, columns: root[5] };
}
