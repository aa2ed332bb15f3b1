import framedb

job = framedb.job("corpus/photos/", "shapes")
job.run(lambda photo: {"shape": photo.numpy().shape}, follow=True)
