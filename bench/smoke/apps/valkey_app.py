"""usage: valkey_app.py sender|receiver"""
import valkey

import app

app.main("valkey-py", app.connect(valkey))
