// Notes behind a login, with forms, a JSON API and an event stream: serve.js DATABASE [REGRESSION].
// The database is a JSON file.

import { createHash } from 'node:crypto'
import { readFileSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'

const load = createRequire(`${process.cwd()}/`)
const express = load('express')
const [database, regression] = process.argv.slice(2)
const data = JSON.parse(readFileSync(database, 'utf8'))
const save = () => writeFileSync(database, JSON.stringify(data))
const streams = new Map()

let count = 0
/** Differs between runs, as the session's id does. */
const madeUp = ({ sessionID }, encoding) =>
  createHash('sha1').update(`${sessionID} ${count++}`).digest(encoding)

const page = ({ session }, body) =>
  `<!doctype html><link rel="icon" href="data:,"><meta name="csrf-token" content="${session.csrf}">${body}`
const form = ({ session }, action, fields, button) =>
  `<form method="post" action="${action}"><input type="hidden" name="_csrf" value="${session.csrf}">${fields}<button>${button}</button></form>`
const notesOf = ({ session }) => data.notes.filter(({ user }) => user === session.user)
const noteOf = (request) => notesOf(request).find(({ id }) => id === Number(request.params.id))

const app = express()
app.use(express.urlencoded(), express.json())
app.use(load('express-session')({ secret: 'test', resave: false, saveUninitialized: true }))
app.use((request, response, next) => {
  request.session.csrf ??= madeUp(request, 'base64')
  if (request.method === 'GET') return next()
  const token = request.get('x-csrf-token') ?? request.body?._csrf
  const isOwn = request.get('origin') === `http://${request.get('host')}`
  return isOwn && token === request.session.csrf ? next() : response.sendStatus(403)
})
app.get('/login', (request, response) => {
  const fields = '<input name="username"><input name="password" type="password">'
  response.send(page(request, form(request, '/login', fields, 'Log in')))
})
app.post('/login', (request, response) => {
  const { username, password } = request.body
  if (password !== `password of ${username}`) return response.redirect('/login?failed')
  return request.session.regenerate(() => {
    request.session.user = username
    response.redirect('/')
  })
})
app.use((request, response, next) => (request.session.user ? next() : response.redirect('/login')))
app.get('/', (request, response) => {
  const add = form(request, '/notes', '<input name="text">', 'Add')
  response.send(page(request, add + form(request, '/logout', '', 'Log out')))
})
app.post('/logout', (request, response) =>
  request.session.destroy(() => response.redirect('/login')),
)
app.post('/notes', (request, response) => {
  const { user } = request.session
  const note = { id: data.nextId++, user, text: request.body.text, stars: 1, comments: [] }
  data.notes.push(note)
  save()
  response.redirect(`/notes/${note.id}`)
})
app.get('/notes/:id', (request, response) =>
  noteOf(request) ? response.send(page(request, '<h1>Note</h1>')) : response.sendStatus(404),
)
app.get('/api/events', (request, response) => {
  streams.set(request.session.user, response.type('text/event-stream'))
  response.write('data: {"ready":true}\n\n')
})
app.get('/api/notes', (request, response) => {
  const total = regression === 'type' ? String(notesOf(request).length) : notesOf(request).length
  response.json({ notes: notesOf(request), count: regression === 'field' ? undefined : total })
})
app.patch('/api/notes/:id', (request, response) => {
  const note = noteOf(request)
  if (regression !== 'lost-write') note.stars = request.body.stars
  save()
  streams.get(note.user)?.write(`data: {"note_id":${note.id}}\n\n`)
  response.json({ ok: true })
})
app.post('/api/comments', (request, response) => {
  const { note_id: id, text } = request.body
  const comment = { id: madeUp(request, 'hex'), text, created_at: new Date() }
  noteOf({ session: request.session, params: { id } }).comments.push(comment)
  save()
  response.status(201).json(comment)
})
app.delete('/api/comments/:id', (request, response) => {
  for (const note of notesOf(request))
    note.comments = note.comments.filter(({ id }) => id !== request.params.id)
  save()
  response.sendStatus(204)
})
const server = app.listen(0, '127.0.0.1', () => console.log(server.address().port))
