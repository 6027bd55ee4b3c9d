import { Reader, Writer } from './msgpack.ts'
import { WireError } from '../wire-error.ts'

/** How one field of a body is written and read. */
export interface Field<T> {
  /** The value of an omitted field. */
  readonly zero: T
  /** Whether it is left out when it is zero or empty. */
  readonly isOptional?: boolean
  isZero(value: T): boolean
  write(writer: Writer, value: T): void
  read(reader: Reader): T
}

export const text: Field<string> = {
  zero: '',
  isZero: (value) => value === '',
  write: (writer, value) => writer.text(value),
  read: (reader) => reader.text(),
}

export const bytes: Field<Uint8Array> = {
  zero: Buffer.alloc(0),
  isZero: (value) => value.length === 0,
  write: (writer, value) => (value.length === 0 ? writer.nil() : writer.raw(value)),
  read: (reader) => reader.raw(),
}

export const boolean: Field<boolean> = {
  zero: false,
  isZero: (value) => !value,
  write: (writer, value) => writer.boolean(value),
  read: (reader) => reader.boolean(),
}

function unsigned(max: number): Field<number> {
  return {
    zero: 0,
    isZero: (value) => value === 0,
    write: (writer, value) => writer.unsigned(value),
    read: (reader) => reader.integer(max),
  }
}

export const uint8 = unsigned(0xff)
export const uint16 = unsigned(0xffff)
export const uint32 = unsigned(0xffff_ffff)

/** Go's `int`, which is signed on the wire. */
export const int: Field<number> = {
  ...uint32,
  write: (writer, value) => writer.signed(value),
  read: (reader) => reader.integer(0x7fff_ffff),
}

export function optional<T>(field: Field<T>): Field<T> {
  return { ...field, isOptional: true }
}

interface NamedField<T> {
  readonly name: keyof T
  /** The name as it is sent. */
  readonly key: Buffer
  readonly field: Field<T[keyof T]>
}

const writer = new Writer()

/**
 * The codec for one message type: a msgpack map whose keys are the capitalized field names, as in
 * Go.
 */
export class Body<T extends object> {
  readonly #type: number | undefined
  readonly #fields: readonly NamedField<T>[]

  /**
   * @param type the byte before the map, if it has one
   * @param fields in the order of their names, as Go writes them
   */
  constructor(type: number | undefined, fields: { readonly [Name in keyof T]: Field<T[Name]> }) {
    this.#type = type
    this.#fields = Object.entries(fields).map(([name, field]) => {
      writer.text(name.charAt(0).toUpperCase() + name.slice(1))
      return { name: name as keyof T, key: writer.take(), field: field as Field<T[keyof T]> }
    })
  }

  encode(value: T): Buffer {
    const sent = this.#fields.filter(
      ({ name, field }) => field.isOptional !== true || !field.isZero(value[name]),
    )
    if (this.#type !== undefined) writer.byte(this.#type)
    writer.fields(sent.length)
    for (const { name, key, field } of sent) {
      writer.copy(key)
      field.write(writer, value[name])
    }
    return writer.take()
  }

  /**
   * Reads the map after the type byte.
   *
   * @returns `undefined` when more bytes are needed. Bytes in it are borrowed from the reader's.
   * @throws {WireError}
   */
  read(reader: Reader): T | undefined {
    const value: Partial<T> = {}
    for (const { name, field } of this.#fields) value[name] = field.zero
    const count = reader.fields()
    for (let i = 0; i < count && !reader.isShort; i++) {
      const known = this.#nextField(reader, i)
      if (known === undefined) {
        reader.skip()
        reader.skip()
      } else {
        value[known.name] = known.field.read(reader)
      }
    }
    return reader.isShort ? undefined : (value as T)
  }

  /** Consumes the next key if it is a known field. It tries the expected position first. */
  #nextField(reader: Reader, i: number): NamedField<T> | undefined {
    const expected = this.#fields[i]
    if (expected !== undefined && reader.skipIfNext(expected.key)) return expected
    return this.#fields.find(({ key }) => reader.skipIfNext(key))
  }

  /**
   * Reads a whole message, type byte included.
   *
   * @throws {WireError}
   */
  decode(message: Buffer): T {
    const value = this.read(new Reader(message, this.#type === undefined ? 0 : 1))
    if (value === undefined) throw new WireError('a message is truncated')
    return value
  }
}
