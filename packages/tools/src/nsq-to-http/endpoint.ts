import type { Message } from '@tsq/client'
import { maskSecrets } from '@tsq/daemon'

import type { Destination } from '../delivery/destinations.ts'
import type { HeaderTemplate } from './headers.ts'
import type { EndpointClient } from './endpoint-client.ts'
import { parsePostUrl, UrlTemplate } from './url-template.ts'

/** Posts message bodies unchanged; any 2xx counts as success. */
export class PostEndpoint implements Destination<Message> {
  readonly name: string
  readonly #url: URL
  readonly #headers: HeaderTemplate
  readonly #client: EndpointClient

  /** @throws {Error} if the URL is invalid. */
  constructor(url: string, headers: HeaderTemplate, client: EndpointClient) {
    this.name = maskSecrets(url)
    this.#url = parsePostUrl(url)
    this.#headers = headers
    this.#client = client
  }

  async send(message: Message): Promise<void> {
    const { body } = message
    const headers = { ...this.#headers.for(message), 'Content-Length': String(body.length) }
    const status = await this.#client.send({ method: 'POST', url: this.#url, headers, body })
    if (status < 200 || status > 299) throw new Error(`got status code ${status}`)
  }
}

/** Puts message bodies into a URL; only 200 counts as success. */
export class GetEndpoint implements Destination<Message> {
  readonly name: string
  readonly #template: UrlTemplate
  readonly #headers: HeaderTemplate
  readonly #client: EndpointClient

  /** @throws {Error} if the template is invalid. */
  constructor(template: string, headers: HeaderTemplate, client: EndpointClient) {
    this.name = maskSecrets(template)
    this.#template = UrlTemplate.parse(template)
    this.#headers = headers
    this.#client = client
  }

  async send(message: Message): Promise<void> {
    const status = await this.#client.send({
      method: 'GET',
      url: this.#template.base,
      path: this.#template.pathWith(message.body),
      headers: this.#headers.for(message),
    })
    if (status !== 200) throw new Error(`got status code ${status}`)
  }
}
