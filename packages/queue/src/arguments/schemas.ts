// The option `schemas` of a `NamedQueue`, which has a schema for each job name.

import { ArgumentError, encodeJson, type Schema } from '@tsq/client'
import { isObject } from '@tsq/protocol'

import type { JobHandler, QueueOptions } from '../types.ts'

interface Options extends Pick<QueueOptions, 'schema' | 'schedules'> {
  readonly schemas?: Readonly<Record<string, Schema>> | undefined
}
type Handlers<Data> = JobHandler<Data> | Readonly<Record<string, JobHandler<Data>>>

export function schemasProblems({ schema, schemas, schedules }: Options): string[] {
  if (schemas === undefined) return []
  if (schema !== undefined) return ['give either schema or schemas']
  if (!isObject(schemas) || '~standard' in schemas || Object.keys(schemas).length === 0)
    return ['schemas must be an object with a schema for each job name']
  const problems: string[] = []
  for (const [name, one] of Object.entries(schemas)) {
    if (one?.['~standard']?.version !== 1) problems.push(`schemas.${name} is not a Standard Schema`)
  }
  for (const [key, one] of Object.entries(schedules ?? {})) {
    if (!Object.hasOwn(schemas, one?.name ?? ''))
      problems.push(`schedule ${key}: ${unknownName(schemas, one?.name)}`)
  }
  return problems
}

export function hasSchema({ schema, schemas }: Options): boolean {
  return (schema ?? schemas) !== undefined
}

/** The schema for a job with this name, if any. @throws {ArgumentError} if `schemas` lacks the name. */
export function schemaFor({ schema, schemas }: Options, name: unknown): Schema | undefined {
  if (schemas === undefined) return schema
  if (typeof name === 'string' && Object.hasOwn(schemas, name)) return schemas[name]
  throw new ArgumentError('ERR_ARGUMENT', unknownName(schemas, name))
}

function unknownName(schemas: object, name: unknown): string {
  return `name must be one of those in schemas (${Object.keys(schemas).join(', ')}), not ${JSON.stringify(name)}`
}

/**
 * Makes the handlers validate their jobs first. A single function becomes the handler of each name
 * that has a schema, so it never gets data that was not validated. What is not a handler is returned
 * as it is, for the caller to refuse.
 */
export function withSchemas<Data>(
  topic: string,
  options: Options,
  given: Handlers<Data>,
): Handlers<Data> {
  if (options.schemas === undefined) return given
  const handlers =
    typeof given === 'function'
      ? Object.keys(options.schemas).map((name) => [name, given] as const)
      : Object.entries(given ?? {})
  if (handlers.some(([, handler]) => typeof handler !== 'function')) return given
  return Object.fromEntries(
    handlers.map(([name, handler]): [string, JobHandler<Data>] => {
      const schema = schemaFor(options, name)!
      const validating: JobHandler<Data> = async (job) => {
        job.message.data = (await parseWith(topic, schema, job.data)) as Data
        return await handler.call(given, job)
      }
      return [name, validating]
    }),
  )
}

/** @throws {ValidationError} */
export async function parseWith(topic: string, schema: Schema, data: unknown): Promise<unknown> {
  const result = await schema['~standard'].validate(data)
  if (result.issues === undefined) return result.value
  // `encodeJson` turns the issues into the same ValidationError as a producer throws.
  return encodeJson(
    { topic, schema: { '~standard': { version: 1, validate: () => result } } },
    data,
  )
}
