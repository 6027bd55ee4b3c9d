// Writes docs/reference/client and docs/reference/memberlist from the docstrings of those packages: part of npm run
// docs. With --check it only reports whether that would change anything.

import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { isDeepStrictEqual } from 'node:util'

import { Application, type ProjectReflection, type TypeDocOptions } from 'typedoc'
import type { PluginOptions } from 'typedoc-plugin-markdown'

import { addOptionFacts } from './option-facts.ts'

const repository = path.resolve(import.meta.dirname, '../../..')
const NOTICE = '_Generated from the source code by `npm run docs`. Do not edit this page._'
const ENTRY_POINTS = {
  client: ['src/index.ts', 'src/nsqjs/index.ts', 'src/otel/index.ts'],
  memberlist: ['src/index.ts'],
}
const OPTIONS: TypeDocOptions & PluginOptions = {
  plugin: ['typedoc-plugin-markdown'],
  router: 'module',
  readme: 'none',
  sort: ['kind', 'source-order'],
  categorizeByGroup: false,
  categoryOrder: ['Producer', 'Consumer', 'Message', '*'],
  preservedTypeAnnotationTags: ['@throws'],
  excludeInternal: true,
  excludeExternals: true,
  disableSources: true,
  hidePageHeader: true,
  hideBreadcrumbs: true,
  useCodeBlocks: true,
  // A heading's own anchor is numbered differently when a table row has the same name.
  useHTMLAnchors: true,
  parametersFormat: 'table',
  propertiesFormat: 'table',
  tableColumnSettings: { hideInherited: true, hideModifiers: true, hideOverrides: true },
  logLevel: 'Error',
  // TypeDoc's older compiler rejects the `lib` of our tsconfig.json and lacks some of its methods. The build checks the types.
  compilerOptions: {
    strict: true,
    stableTypeOrdering: true,
    exactOptionalPropertyTypes: true,
    module: 'NodeNext',
    lib: ['ESNext'],
    types: ['node'],
  },
  skipErrorChecking: true,
}

async function render(name: string, entryPoints: readonly string[], out: string): Promise<void> {
  const folder = path.join(repository, 'packages', name)
  const app = await Application.bootstrapWithPlugins(
    { ...OPTIONS, entryPoints: entryPoints.map((file) => path.join(folder, file)), out },
    // Without readers, TypeDoc looks for no tsconfig.json.
    [],
  )
  const project = await app.convert()
  if (project === undefined) throw new Error(`TypeDoc cannot read ${name}`)
  if (name === 'client') await addOptionFacts(project, folder)
  showThrownTypes(project)
  await app.generateOutputs(project)
  if (app.logger.hasErrors()) throw new Error(`TypeDoc cannot document ${name}`)
  markGenerated(out)
}

/** Puts the notice below each page's title. */
function markGenerated(folder: string): void {
  for (const file of readdirSync(folder)) {
    const page = path.join(folder, file)
    writeFileSync(page, readFileSync(page, 'utf8').replace('\n\n', `\n\n${NOTICE}\n\n`))
  }
}

/** The Markdown plugin omits the type in `@throws {Type}`. */
function showThrownTypes(project: ProjectReflection): void {
  const tags = Object.values(project.reflections).flatMap(
    ({ comment }) => comment?.getTags('@throws') ?? [],
  )
  for (const { content, typeAnnotation } of tags) {
    if (typeAnnotation)
      content.unshift({ kind: 'text', text: `\`${typeAnnotation.slice(1, -1)}\` ` })
  }
}

function pagesIn(folder: string): string[][] {
  return readdirSync(folder).map((file) => [file, readFileSync(path.join(folder, file), 'utf8')])
}

for (const [name, entryPoints] of Object.entries(ENTRY_POINTS)) {
  const committed = path.join(repository, 'docs/reference', name)
  if (!process.argv.includes('--check')) {
    await render(name, entryPoints, committed)
    continue
  }
  const fresh = mkdtempSync(path.join(tmpdir(), 'tsq-api-reference-'))
  await render(name, entryPoints, fresh)
  if (!isDeepStrictEqual(pagesIn(fresh), pagesIn(committed))) {
    process.stderr.write(`docs/reference/${name} is out of date; run "npm run docs"\n`)
    process.exitCode = 1
  }
  rmSync(fresh, { recursive: true })
}
