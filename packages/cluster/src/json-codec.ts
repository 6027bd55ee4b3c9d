// Codecs for the JSON that is stored or sent to other nodes. Each field's wire name is spelled out, so that renaming a property
// cannot change a format. Unknown fields are ignored, which lets newer versions add some.

export interface Codec<T> {
  /** Returns the value for `JSON.stringify`. */
  encode(value: T): unknown
  /** Takes the result of `JSON.parse`. @throws {TypeError} if it has the wrong shape. */
  decode(json: unknown): T
}

export function stringify<T>(codec: Codec<T>, value: T): string {
  return JSON.stringify(codec.encode(value))
}

export function toBytes<T>(codec: Codec<T>, value: T): Buffer {
  return Buffer.from(stringify(codec, value))
}

/** @throws {SyntaxError | TypeError} */
export function parse<T>(codec: Codec<T>, source: Buffer | string): T {
  return codec.decode(JSON.parse(source.toString()))
}

/** Undefined if the source is invalid. */
export function tryParse<T>(codec: Codec<T>, source: Buffer | string): T | undefined {
  try {
    return parse(codec, source)
  } catch {
    return undefined
  }
}

function expect(isValid: boolean, type: string): asserts isValid {
  if (!isValid) throw new TypeError(`invalid JSON value: expected ${type}`)
}

function primitive<T>(type: 'string' | 'number' | 'boolean'): Codec<T> {
  return {
    encode: (value) => value,
    decode(json) {
      expect(typeof json === type, type)
      return json as T
    },
  }
}

export const string = primitive<string>('string')
export const number = primitive<number>('number')
export const boolean = primitive<boolean>('boolean')

export function optional<T>(codec: Codec<T>): Codec<T | undefined> {
  return {
    encode: (value) => (value === undefined ? undefined : codec.encode(value)),
    decode: (json) => (json === undefined || json === null ? undefined : codec.decode(json)),
  }
}

/** Decodes a missing or invalid value as `fallback`. */
export function withFallback<T>(codec: Codec<T>, fallback: T): Codec<T> {
  return {
    encode: (value) => codec.encode(value),
    decode(json) {
      try {
        return codec.decode(json)
      } catch {
        return fallback
      }
    },
  }
}

export function array<T>(item: Codec<T>): Codec<readonly T[]> {
  return {
    encode: (values) => values.map((value) => item.encode(value)),
    decode(json) {
      expect(Array.isArray(json), 'array')
      return json.map((one) => item.decode(one))
    },
  }
}

export function pair<A, B>(first: Codec<A>, second: Codec<B>): Codec<readonly [A, B]> {
  return {
    encode: (both) => [first.encode(both[0]), second.encode(both[1])],
    decode(json) {
      expect(Array.isArray(json), 'array')
      return [first.decode(json[0]), second.decode(json[1])]
    },
  }
}

function membersOf(json: unknown): Readonly<Record<string, unknown>> {
  expect(typeof json === 'object' && json !== null && !Array.isArray(json), 'object')
  return json as Record<string, unknown>
}

export const numbersByKey: Codec<Readonly<Record<string, number>>> = {
  encode: (value) => value,
  decode: (json) =>
    Object.fromEntries(Object.entries(membersOf(json)).map(([key, n]) => [key, number.decode(n)])),
}

type Field<T> = readonly [wireName: string, codec: Codec<T>]

/** Takes the wire name and codec of every property. Encodes them in the value's own order, and omits undefined ones. */
export function object<T extends object>(fields: {
  readonly [K in keyof Required<T>]: Field<T[K]>
}): Codec<T> {
  const all = Object.entries<Field<unknown>>(fields).map(([property, [wireName, codec]]) => ({
    property,
    wireName,
    codec,
  }))
  const byProperty = new Map(all.map((field) => [field.property, field]))
  return {
    encode(value) {
      const json: Record<string, unknown> = {}
      for (const property in value) {
        const field = byProperty.get(property)
        if (field !== undefined) json[field.wireName] = field.codec.encode(value[property])
      }
      return json
    },
    decode(json) {
      const members = membersOf(json)
      const value: Record<string, unknown> = {}
      for (let i = 0; i < all.length; i++) {
        const { property, wireName, codec } = all[i]!
        const decoded = codec.decode(members[wireName])
        if (decoded !== undefined) value[property] = decoded
      }
      return value as T
    },
  }
}
