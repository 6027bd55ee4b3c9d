import assert from 'node:assert/strict'
import { test } from 'node:test'

import { openApiDocument } from '../../../src/http/spec/openapi.ts'
import { call, JSON_TYPE } from '../../support/http.ts'
import { runNsqd } from '../../support/nsqd.ts'

interface Operation {
  readonly parameters: readonly {
    name: string
    deprecated?: true
    schema: { default?: string | number | boolean }
  }[]
}

void test('a client that sends the defaults of the OpenAPI document gets /stats as JSON', async (t) => {
  const { paths } = openApiDocument() as { paths: Record<string, Record<string, Operation>> }
  const query = new URLSearchParams()
  for (const { name, schema } of paths['/stats']?.['get']?.parameters ?? [])
    if (schema.default !== undefined) query.set(name, String(schema.default))
  const nsqd = await runNsqd(t)
  const response = await call(nsqd.httpAddress, 'GET', `/stats?${query.toString()}`)
  assert.deepEqual([response.status, response.contentType], [200, JSON_TYPE])
})

void test('the OpenAPI document keeps the delay of /pub, as deprecated', () => {
  const { paths } = openApiDocument() as { paths: Record<string, Record<string, Operation>> }
  const delaysOf = (path: string): string[] =>
    paths[path]!['post']!.parameters.filter(({ name }) => /defer|delay/.test(name)).map(
      ({ name, deprecated }) => (deprecated ? `deprecated ${name}` : name),
    )
  assert.deepEqual(['/pub', '/mpub', '/requeue'].map(delaysOf), [
    ['defer', 'deprecated delay'],
    [],
    ['delay'],
  ])
})
