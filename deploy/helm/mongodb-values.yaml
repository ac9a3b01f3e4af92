# Further values for records on MongoDB. The game needs the cargo feature `mongodb`, and a control plane that keeps its
# registry there needs an image built with `--build-arg FEATURES=linkstead-cli/mongodb`.
database:
  backend: mongodb
  # Its key `url` is, for example, mongodb://game:PASSWORD@router-0,router-1/game
  urlSecret: database
