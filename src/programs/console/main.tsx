// Entry point of the web console.
import { render } from 'preact';
import { App } from './app.tsx';
import { Session } from './api-client/session.ts';
import { DialogHost } from './views/dialog-host.tsx';

const session = new Session();
render(
  <DialogHost>
    <App session={session} />
  </DialogHost>,
  document.body,
);
session.start();
