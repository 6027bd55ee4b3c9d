// Declares the shape of a JSON body. One declaration gives the type that its writer must produce,
// the function that checks what another server has sent, and its JSON Schema.
//
// Readers are lenient about what is absent, since NSQ lacks many fields: a
// required field then gets its zero value. `nullable` and `essential` change that for one field.

import { isValidName } from '@tsq/protocol'

import { displayText, type Json, ShapeError } from '../shapes.ts'

/** A JSON Schema. The keywords that the reference page shows have a type. */
export interface Schema {
  readonly type?: string | readonly string[]
  readonly description?: string
  readonly $ref?: string
  readonly items?: Schema
  readonly properties?: Readonly<Record<string, Schema>>
  readonly required?: readonly string[]
  readonly enum?: readonly string[]
  readonly default?: string | number | boolean
  readonly minimum?: number
  readonly maximum?: number
  /** Makes it a type error to give a Shape where its `schema` is meant. */
  readonly read?: never
  readonly [keyword: string]: unknown
}

export interface Shape<T> {
  readonly schema: Schema
  /** @param field names the value in an error. @throws {ShapeError} */
  read(value: unknown, field: string): T
}

export type TypeOf<S> = S extends Shape<infer T> ? T : never
type Fields = Readonly<Record<string, Shape<unknown>>>
// oxlint-disable-next-line typescript/no-generated-empty-object-type -- an object without optional fields
type NoFields = Record<never, never>
type ObjectOf<R extends Fields, O extends Fields> = { readonly [K in keyof R]: TypeOf<R[K]> } & {
  readonly [K in keyof O]?: TypeOf<O[K]> | undefined
}

const ADDRESS = /^[\w.:[\]%@-]{1,300}$/

/** Checks a whole response, and fills in what is absent. @throws {ShapeError} */
export function readAs<T>(shape: Shape<T>, json: Json): T {
  return shape.read(json, 'the response')
}

const isAbsent = (value: unknown): value is null | undefined =>
  value === null || value === undefined

function invalid(field: string, expected: string): never {
  throw new ShapeError(`${field} is not ${expected}`)
}

function schemaOf(type: string, description: string | undefined): Schema {
  return description === undefined ? { type } : { type, description }
}

function scalar<T>(type: string, read: Shape<T>['read']): (description?: string) => Shape<T> {
  return (description) => ({ schema: schemaOf(type, description), read })
}

function readNumber(value: unknown, field: string): number {
  if (Number.isFinite(value)) return value as number
  return isAbsent(value) ? 0 : invalid(field, 'a number')
}

function readString(value: unknown, field: string): string {
  if (typeof value === 'string') return value
  return isAbsent(value) ? '' : invalid(field, 'text')
}

function readList(value: unknown, field: string): readonly unknown[] {
  // Go writes null for an empty list.
  if (isAbsent(value)) return []
  return Array.isArray(value) ? value : invalid(field, 'a list')
}

function readObject(value: unknown, field: string): Record<string, unknown> {
  const given = value ?? {}
  if (typeof given !== 'object' || Array.isArray(given)) invalid(field, 'an object')
  return given as Record<string, unknown>
}

export const integer = scalar('integer', readNumber)
export const number = scalar('number', readNumber)
/** Text for people. The reader truncates it and removes invisible characters. */
export const text = scalar('string', (value, field) => displayText(readString(value, field)))
/** Text that is read whole and unchanged: a message body, or a token for the next request. */
export const exactText = scalar('string', readString)
export const boolean = scalar('boolean', (value, field) => {
  if (typeof value === 'boolean') return value
  return isAbsent(value) ? false : invalid(field, 'true or false')
})
/** The name of a topic, channel or schedule. */
export const name = scalar('string', (value, field) =>
  typeof value === 'string' && isValidName(value) ? value : invalid(field, 'a name'),
)
/** An object whose keys are data. The reader does not check its values. */
export const map = scalar<Json>('object', readObject)

/** Text that is read as empty unless it matches the pattern. */
export function textLike(pattern: RegExp, description?: string): Shape<string> {
  return convert(text(description), (given) => (pattern.test(given) ? given : ''))
}

/** `host:port`. Anything else is read as empty. */
export function address(description?: string): Shape<string> {
  return textLike(ADDRESS, description)
}

/** One of these words. The reader accepts any text, because a later release may add words. */
export function choice<const T extends string>(
  words: readonly T[],
  description?: string,
): Shape<T> {
  return annotated(text(description), { enum: words }) as Shape<T>
}

export function nullable<T>(shape: Shape<T>): Shape<T | null> {
  return annotated(whenAbsent(shape, null), { type: [String(shape.schema.type), 'null'] })
}

/** A field whose zero value would be wrong if it is absent. */
function whenAbsent<T, const V>(shape: Shape<T>, assumed: V): Shape<T | V> {
  return {
    schema: shape.schema,
    read: (value, field) => (isAbsent(value) ? assumed : shape.read(value, field)),
  }
}

/** A field without which the response is invalid. */
export function essential<T>(shape: Shape<T>): Shape<T> {
  return {
    schema: shape.schema,
    read: (value, field) =>
      isAbsent(value) ? invalid(field, 'present') : shape.read(value, field),
  }
}

/** @param limit further items are not read. */
export function list<T>(
  item: Shape<T>,
  description?: string,
  limit = Infinity,
): Shape<readonly T[]> {
  return {
    schema: { ...schemaOf('array', description), items: item.schema },
    read(value, field) {
      const all = readList(value, field)
      const items = all.length > limit ? all.slice(0, limit) : all
      const itemField = `an item of ${field}`
      return items.map((one) => item.read(one ?? invalid(itemField, 'valid'), itemField))
    },
  }
}

/** A list in which an invalid item is read as undefined, so that it does not hide the others. */
export function lenientList<T>(
  item: Shape<T>,
  description?: string,
): Shape<readonly (T | undefined)[]> {
  const readItem = (value: unknown, field: string): T | undefined => {
    try {
      return isAbsent(value) ? undefined : item.read(value, field)
    } catch (error) {
      if (error instanceof ShapeError) return undefined
      throw error
    }
  }
  return {
    schema: list(item, description).schema,
    read: (value, field) => readList(value, field).map((one) => readItem(one, field)),
  }
}

/** Names of topics or channels. The reader leaves out invalid ones. */
export function names(description?: string): Shape<readonly string[]> {
  return convert(lenientList(name(), description), (all) => all.filter((one) => one !== undefined))
}

export interface ObjectOptions {
  readonly description?: string
  /**
   * For objects of which a response has thousands. The reader fills in the given object instead of
   * making a new one, and so leaves its unknown fields.
   */
  readonly isReadInPlace?: boolean
}

export function object<R extends Fields, O extends Fields = NoFields>(
  required: R,
  optional?: O,
  { description, isReadInPlace = false }: ObjectOptions = {},
): Shape<ObjectOf<R, O>> {
  const fields = Object.entries<Shape<unknown>>({ ...required, ...optional }).map(
    ([key, shape]) => ({ key, shape, isRequired: Object.hasOwn(required, key) }),
  )
  const properties = Object.fromEntries(fields.map(({ key, shape }) => [key, shape.schema]))
  return {
    schema: { ...schemaOf('object', description), properties, required: Object.keys(required) },
    read(value, field) {
      const given = readObject(value, field)
      const result = isReadInPlace ? given : {}
      for (const { key, shape, isRequired } of fields) {
        const found = given[key]
        if (!isRequired && found === undefined) continue
        const read = isRequired || found !== null ? shape.read(found, key) : undefined
        if (read !== found || !isReadInPlace) result[key] = read
      }
      return result as ObjectOf<R, O>
    },
  }
}

/** Keeps the schema, and passes what is read through `change`. That may throw a ShapeError. */
export function convert<T, U>(shape: Shape<T>, change: (value: T) => U): Shape<U> {
  return { schema: shape.schema, read: (value, field) => change(shape.read(value, field)) }
}

/** Adds keywords to the schema, such as `minimum`. The reader does not enforce them. */
export function annotated<T>(shape: Shape<T>, keywords: Schema): Shape<T> {
  return { ...shape, schema: { ...shape.schema, ...keywords } }
}

/** Refers to a shape that the OpenAPI document lists under this name. */
export function ref<T>(schemaName: string, shape: Shape<T>): Shape<T> {
  return { ...shape, schema: schemaRef(schemaName) }
}

export function schemaRef(schemaName: string): Schema {
  return { $ref: `#/components/schemas/${schemaName}` }
}
