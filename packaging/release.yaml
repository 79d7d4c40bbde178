# Where `npm run release:publish` sends a release: see docs/development/releasing.md.
# Fill in every field, with `none` for a registry that you do not use. Credentials do not belong here.

# The source repository's web page, such as https://git.example.com/platform/rollcall
repository: ""
# Where all files of the release go: github for the tag's release in the repository above,
# or a directory that accepts HTTP PUT, such as https://files.example.com/rollcall
files: ""
# Such as https://npm.example.com
npm: ""
# Publishes @SCOPE/rollcall and @SCOPE/rollcall-client. On a public registry, name a scope that you own.
npm_scope: none
# In lower case and without a tag, such as registry.example.com/rollcall
image: ""
# Such as oci://registry.example.com/charts. Helm appends /rollcall, and the result must differ from image.
charts: ""
# The upload URL, such as https://pypi.example.com/legacy/
pypi: ""
# The URL for pip, such as https://pypi.example.com/simple
pypi_index: ""
# Such as https://maven.example.com/releases. Maven Central is not supported.
maven: ""

# The group of the Maven artifacts. Java packages keep their names.
maven_group: local.rollcall
# The fingerprint of the GnuPG key that signs SHA256SUMS and the Maven artifacts.
signing_key: none
