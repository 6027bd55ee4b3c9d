import { type Schema, schemaRef } from '@tsq/admin/fields'
import { VERSION } from '@tsq/protocol'

import { SCHEMAS } from './bodies.ts'
import type { Content, Endpoint } from './endpoint.ts'
import { SECTIONS } from './endpoints.ts'

/** Error codes that any route may respond with. */
export const COMMON_ERRORS: Readonly<Record<number, readonly [codes: string, cause: string]>> = {
  400: [
    'MISSING_ARG_* INVALID_* UNSUPPORTED_ARG',
    'A parameter is missing, invalid or not supported.',
  ],
  401: ['AUTH_FIRST AUTH_FAILED', 'With `--http-auth`: the secret is missing or wrong.'],
  403: [
    'UNAUTHORIZED TLS_REQUIRED CROSS_SITE_REQUEST UNKNOWN_HOST',
    "The secret lacks the permission, HTTPS is required, or another site's page sent the request.",
  ],
  404: ['NOT_FOUND', 'The route does not exist or is turned off.'],
  413: ['BODY_TOO_BIG', "The body exceeds the route's limit."],
  429: ['TOO_MANY_ATTEMPTS', 'Too many wrong secrets came from this address.'],
  500: ['INTERNAL_ERROR', "See nsqd's log."],
}

/** nsqd's HTTP API as an OpenAPI 3.1 document. */
export function openApiDocument(): object {
  const paths: Record<string, Record<string, object>> = {}
  for (const [tag, endpoints] of Object.entries(SECTIONS)) {
    for (const [route, endpoint] of Object.entries(endpoints)) {
      const [method = '', path = ''] = route.toLowerCase().split(' ')
      const item = (paths[path.replace(/:(\w+)/, '{$1}')] ??= {})
      const operationId =
        method + path.replace(/\W+(\w?)/g, (_, first: string) => first.toUpperCase())
      item[method] = { operationId, tags: [tag], ...operation(path, endpoint) }
    }
  }
  const common = Object.entries(COMMON_ERRORS).map(([status, [codes, cause]]) => [
    `Error${status}`,
    { description: `${codeList(codes)}: ${cause}`, content: contentOf(['Error']) },
  ])
  return {
    openapi: '3.1.0',
    info: { title: 'nsqd HTTP API', version: VERSION, license: { name: 'MIT', identifier: 'MIT' } },
    servers: [{ url: 'http://127.0.0.1:4151' }],
    security: [{}, { bearer: [] }, { basic: [] }],
    tags: Object.keys(SECTIONS).map((name) => ({ name })),
    paths,
    components: {
      schemas: SCHEMAS,
      responses: Object.fromEntries(common),
      securitySchemes: {
        bearer: { type: 'http', scheme: 'bearer', description: 'With `--http-auth`: the secret.' },
        basic: {
          type: 'http',
          scheme: 'basic',
          description: 'With `--http-auth`: the secret as the password.',
        },
      },
    },
  }
}

export function codeList(codes: string): string {
  return codes
    .split(' ')
    .map((code) => `\`${code}\``)
    .join(', ')
}

function operation(path: string, endpoint: Endpoint): object {
  const { summary, notes, permission, required = {}, optional = {}, body } = endpoint
  const parameters = Object.entries({ ...required, ...optional }).map(
    ([
      name,
      {
        schema: { description, ...schema },
        isDeprecated,
      },
    ]) => ({
      name,
      in: path.includes(`:${name}`) ? 'path' : 'query',
      required: name in required,
      deprecated: isDeprecated,
      description,
      schema,
      ...(path === '/stats' && name === 'format' && askForJson(schema)),
    }),
  )
  return {
    summary,
    description: notes,
    security: permission === 'none' ? [] : undefined,
    parameters,
    requestBody: body && { required: endpoint.isBodyOptional !== true, content: contentOf([body]) },
    responses: responses(endpoint),
  }
}

/**
 * A generated client parses the response of /stats as JSON, but nsqd, like NSQ's, responds with text unless it is asked for
 * JSON. The default makes such a client ask.
 */
function askForJson(schema: object): object {
  return {
    description:
      '`json` selects a JSON response. The default is for clients to send: without the parameter, or with any other value, nsqd responds with text.',
    schema: { ...schema, default: 'json' },
  }
}

function responses({ returns, returnsWith, errors = {}, plain = false }: Endpoint): object {
  // OpenAPI cannot describe an optional response body, and generated clients fail on a missing one.
  const success = returnsWith
    ? {
        description: `Empty; with \`${returnsWith[0]}\`, JSON of the schema \`${returnsWith[1]}\`.`,
      }
    : {
        description: 'Success.',
        content: returns === undefined || returns.includes('*/*') ? undefined : contentOf(returns),
      }
  const all: Record<number, object> = { 200: success }
  for (const status of Object.keys({ ...COMMON_ERRORS, ...errors }).map(Number)) {
    const codes = [errors[status] ?? [], COMMON_ERRORS[status]?.[0] ?? []].flat().join(' ')
    all[status] =
      status in errors || plain
        ? {
            description: codeList(codes),
            content: contentOf(plain ? ['text/plain', 'Error'] : ['Error']),
          }
        : { $ref: `#/components/responses/Error${status}` }
  }
  return all
}

function contentOf(contents: readonly Content[]): Record<string, { schema?: Schema }> {
  return Object.fromEntries(
    contents.map((content) => {
      if (content in SCHEMAS) return ['application/json', { schema: schemaRef(content) }]
      if (content === 'application/octet-stream')
        return [content, { schema: { type: 'string', format: 'binary' } }]
      return [content, content.startsWith('text/') ? { schema: { type: 'string' } } : {}]
    }),
  )
}
