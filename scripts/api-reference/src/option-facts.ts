// Adds the defaults and ranges of the client's options to their documentation. They are values, which TypeDoc cannot see.

import path from 'node:path'
import { pathToFileURL } from 'node:url'

import {
  Comment,
  CommentTag,
  type DeclarationReflection,
  type ProjectReflection,
  ReflectionKind,
} from 'typedoc'

type OptionTable = Readonly<Record<string, { readonly default: unknown; readonly accepts: string }>>

export async function addOptionFacts(project: ProjectReflection, client: string): Promise<void> {
  const load = (file: string): Promise<Record<string, OptionTable>> =>
    import(pathToFileURL(path.join(client, 'dist/src', file)).href)
  const { producerOptions } = await load('producer/producer-options.js')
  const { poolOptions } = await load('producer/pool-options.js')
  const { consumerOptions, lookupOptions } = await load('consumer/consumer-options.js')
  const tables: Record<string, OptionTable | undefined> = {
    ProducerOptions: producerOptions,
    ProducerPoolOptions: { ...producerOptions, ...lookupOptions, ...poolOptions },
    ConsumerOptions: consumerOptions,
  }
  for (const option of project.getReflectionsByKind(
    ReflectionKind.Property,
  ) as DeclarationReflection[]) {
    const facts = tables[option.parent!.name]?.[option.name]
    if (facts === undefined) continue
    // TypeDoc would show the table's initializer as `...`.
    delete option.defaultValue
    const comment = (option.comment ??= new Comment())
    if (/\d/.test(facts.accepts))
      comment.summary.push({ kind: 'text', text: ` Accepts ${facts.accepts}.` })
    if (['number', 'boolean', 'string'].includes(typeof facts.default)) {
      comment.blockTags.push(
        new CommentTag('@defaultValue', [
          { kind: 'code', text: `\`${JSON.stringify(facts.default)}\`` },
        ]),
      )
    }
  }
}
