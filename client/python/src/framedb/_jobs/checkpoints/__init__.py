"""Keeps answers, so that no call is repeated.

in the bucket    part_answers, over saved_lines; selected_rows, column_sets and row_content serve `fields`
in a directory   checkpoint_dir, then file_checkpoints for a run; version_folder and writer, over segments
of a call        calls and watched_item note what it uses; function describes its code and its constants
"""
