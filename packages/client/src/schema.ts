// Validation with any library that implements Standard Schema (https://standardschema.dev), version
// 1.

import { parseExactJson } from '@tsq/protocol'

import { type SchemaIssue, ValidationError } from './errors.ts'

/**
 * A schema of zod, valibot, ArkType or another library that implements Standard Schema. Producers
 * pass an `Input`, and handlers receive an `Output`.
 *
 * @category Message
 */
export interface Schema<Input = unknown, Output = Input> {
  readonly '~standard': {
    readonly version: 1
    readonly validate: (value: unknown) => SchemaResult<Output> | Promise<SchemaResult<Output>>
    readonly types?: { readonly input: Input; readonly output: Output } | undefined
  }
}

/**
 * What a {@link Schema} returns.
 *
 * @category Message
 */
export type SchemaResult<Output> =
  | { readonly value: Output; readonly issues?: undefined }
  | { readonly issues: readonly SchemaIssue[] }

/**
 * A topic with the schema of its messages. Pass it to `publishJson`, and spread it into a
 * consumer's options.
 *
 * @category Message
 */
export interface TypedTopic<Input = unknown, Output = Input> {
  readonly topic: string
  readonly schema: Schema<Input, Output>
}

export const SCHEMA_KIND = 'a Standard Schema (zod 3.24 or later, valibot 1 or later)'
const SHOWN_ISSUES = 5

export function isSchema(given: unknown): given is Schema {
  // Some libraries' schemas are functions.
  const standard = (given as Partial<Schema> | null | undefined)?.['~standard']
  return standard?.version === 1 && typeof standard.validate === 'function'
}

/**
 * Parses and validates a body. Returns a promise only if the schema is asynchronous. Throws what
 * the schema throws.
 */
export function validateJson(
  schema: Schema,
  text: string,
): SchemaResult<unknown> | Promise<SchemaResult<unknown>> {
  let value: unknown
  try {
    value = parseExactJson(text)
  } catch (error) {
    return { issues: [{ message: `not JSON: ${(error as SyntaxError).message}` }] }
  }
  return schema['~standard'].validate(value)
}

/** @param subject what is invalid, such as `message`. */
export function invalid(subject: string, issues: readonly SchemaIssue[]): ValidationError {
  const shown = issues.slice(0, SHOWN_ISSUES).map(({ message, path = [] }) => {
    const keys = Array.from(path, (one) => String(typeof one === 'object' ? one.key : one))
    return keys.length === 0 ? message : `${keys.join('.')}: ${message}`
  })
  if (issues.length > SHOWN_ISSUES) shown.push(`${issues.length - SHOWN_ISSUES} more`)
  return new ValidationError(`invalid ${subject}: ${shown.join('; ')}`, issues)
}
