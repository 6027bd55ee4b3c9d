// Declares the shape of a JSON response. One declaration gives the type that its writer must produce, the function that checks what
// another server has sent, and its JSON Schema.
//
// Readers are lenient about what is absent, since NSQ and earlier releases lack many fields: a required field then gets its zero value.

import { isValidName } from '@tsq/protocol'

import { displayText, type Json, ShapeError } from '../shapes.ts'

export interface Shape<T> {
  readonly schema: Json
  /** @param field names the value in an error. @throws {ShapeError} */
  read(value: unknown, field: string): T
}

export type TypeOf<S> = S extends Shape<infer T> ? T : never
type Fields = Readonly<Record<string, Shape<unknown>>>
// oxlint-disable-next-line typescript/no-generated-empty-object-type -- an object without optional fields
type NoFields = Record<never, never>
type ObjectOf<R extends Fields, O extends Fields> = { readonly [K in keyof R]: TypeOf<R[K]> } & {
  readonly [K in keyof O]?: TypeOf<O[K]>
}

const ADDRESS = /^[\w.:[\]%@-]{1,300}$/

const isAbsent = (value: unknown): value is null | undefined =>
  value === null || value === undefined

function invalid(field: string, expected: string): never {
  throw new ShapeError(`${field} is not ${expected}`)
}

function schemaOf(type: string, description: string | undefined): Json {
  return description === undefined ? { type } : { type, description }
}

function scalar<T>(type: string, read: Shape<T>['read']): (description?: string) => Shape<T> {
  return (description) => ({ schema: schemaOf(type, description), read })
}

function readNumber(value: unknown, field: string): number {
  if (Number.isFinite(value)) return value as number
  return isAbsent(value) ? 0 : invalid(field, 'a number')
}

function readText(value: unknown, field: string): string {
  if (typeof value === 'string') return displayText(value)
  return isAbsent(value) ? '' : invalid(field, 'text')
}

export const integer = scalar('integer', readNumber)
export const number = scalar('number', readNumber)
export const text = scalar('string', readText)
export const boolean = scalar('boolean', (value, field) => {
  if (typeof value === 'boolean') return value
  return isAbsent(value) ? false : invalid(field, 'true or false')
})
/** Of a topic, channel or schedule. */
export const name = scalar('string', (value, field) =>
  typeof value === 'string' && isValidName(value) ? value : invalid(field, 'a name'),
)
/** `host:port`. Anything else is read as empty. */
export const address = scalar('string', (value, field) => {
  const given = readText(value, field)
  return ADDRESS.test(given) ? given : ''
})

export function nullable<T>(shape: Shape<T>): Shape<T | null> {
  return {
    schema: { ...shape.schema, type: [shape.schema['type'], 'null'] },
    read: (value, field) => (isAbsent(value) ? null : shape.read(value, field)),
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
      // Go writes null for an empty list.
      if (isAbsent(value)) return []
      if (!Array.isArray(value)) invalid(field, 'a list')
      const items: unknown[] = value.length > limit ? value.slice(0, limit) : value
      const itemField = `an item of ${field}`
      return items.map((one) => item.read(one ?? invalid(itemField, 'valid'), itemField))
    },
  }
}

export interface ObjectOptions {
  readonly description?: string
  /** For the objects of which there are thousands: the reader fills in the given one, and leaves its unknown fields. */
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
      const given = (value ?? {}) as Record<string, unknown>
      if (typeof given !== 'object' || Array.isArray(given)) invalid(field, 'an object')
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

/** Refers to a shape that the OpenAPI document lists under this name. */
export function ref<T>(schemaName: string, shape: Shape<T>): Shape<T> {
  return { ...shape, schema: { $ref: `#/components/schemas/${schemaName}` } }
}
