// Entry point of the web console.
import { render } from 'preact';
import { App } from './app.tsx';
import { Session } from './api-client/session.ts';

const session = new Session();
render(<App session={session} />, document.body);
session.start();
